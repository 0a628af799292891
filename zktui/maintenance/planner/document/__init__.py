"""The plan as a document, which `zktui maintain` prints and the wizard's review shows."""
