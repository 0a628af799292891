"""The interactive front end. No other package imports Textual."""
