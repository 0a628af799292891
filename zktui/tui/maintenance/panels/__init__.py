"""The panels of the maintenance run screen."""
