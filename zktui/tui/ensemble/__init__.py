"""The panes and screens for ensembles, members, nodes and PDBs, and the banner above them."""
