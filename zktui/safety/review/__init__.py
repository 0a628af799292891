"""The findings about stopping members, before anything is changed."""
