"""The write-ahead journal, without which a run or a drill makes no change."""
