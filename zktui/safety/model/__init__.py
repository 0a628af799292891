"""The table of the rules for each way of stopping a member, and the types of findings, gates and options."""
