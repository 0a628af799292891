"""What a real API server answers, word for word, and the requests that make it do so.

``cases_*.py`` hold the requests, ``recorded/*.json`` the answers of the Kubernetes version named in them.
``python -m tests.e2e.record`` records them again. tests/unit/demo/apiserver/test_vectors.py sends the same requests to
the demo's API server and compares the replies. tests/unit/clients/kube/test_vectors.py decodes the recorded replies.
"""
