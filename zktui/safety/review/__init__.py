"""The findings about stopping members, and the review of every stop outside a drain."""
