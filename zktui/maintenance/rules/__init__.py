"""The rules that concern only a drain: kubectl's filters, the node checks, the checks before --exec, and repairs."""
