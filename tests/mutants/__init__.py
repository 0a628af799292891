"""Mutation testing of the code that decides whether something is changed. README.md describes it."""
