"""Flows: work with several effects, each in a step that the node keeps a journal of."""
