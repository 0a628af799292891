"""Verbatim replies of a real API server, and the requests that produce them.

``cases_*.py`` contain the requests. ``recorded/*.json`` contain the replies of the Kubernetes version named in each
file, and ``python -m tests.e2e.record`` records them again. tests/unit/demo/apiserver/test_vectors.py sends the same
requests to the demo's API server and compares the replies. tests/unit/clients/kube/test_vectors.py decodes the recorded
replies.
"""
