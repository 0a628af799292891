"""The guided tour of `zktui demo --lessons`."""
