"""Runs an operation once per key, over any number of processes and machines, and gives every retry the first result."""

from ._aio import AsyncClient as AsyncClient, AsyncRun as AsyncRun
from ._client import Client as Client
from ._decorator import idempotent as idempotent
from ._doubt import Doubt as Doubt
from ._flows.decorator import flow as flow
from ._flows.worker import Worker as Worker
from ._http.execution import Execution as Execution
from ._http.response import Response as Response
from ._http.route import EXEMPT as EXEMPT, ONE_CALLER as ONE_CALLER, RouteOptions as RouteOptions
from ._recover import Found as Found, Reconciled as Reconciled
from ._run import Executed as Executed, Run as Run
from .errors import *  # noqa: F403
