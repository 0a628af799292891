"""The current load of an ensemble and who causes it. It is only displayed: no alarm or safety rule depends on it."""
