"""Runs containers, a Kubernetes control plane and callers for the tests of deploy/."""
