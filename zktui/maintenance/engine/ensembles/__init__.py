"""What a run observes of its ensembles: quorum, rejoins, data, and what it did not intend."""
