"""Runs the tests of a release, taken from the history, against today's code."""
