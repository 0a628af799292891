"""Queries one server by four-letter words, by the AdminServer or by exec."""
