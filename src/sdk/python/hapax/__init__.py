"""Runs an operation once per key, over any number of processes and machines, and gives every retry the first result."""

from ._aio import AsyncClient as AsyncClient, AsyncRun as AsyncRun
from ._client import Client as Client
from ._decorator import idempotent as idempotent
from ._run import Executed as Executed, Run as Run
from .errors import *  # noqa: F403
