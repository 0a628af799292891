"""Finds journal events by their kind, code and fields, so that tests do not depend on the wording."""


def find_events(events, kind, code="", *, names="", **fields):
    """Return the events of this kind and code whose text mentions `names` and whose data or fields match."""
    return [
        event
        for event in events
        if event.kind == kind
        and code in ("", event.code)
        and names in event.text
        and all(event.data.get(key, getattr(event, key, None)) == value for key, value in fields.items())
    ]
