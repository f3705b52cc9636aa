"""The option `routes`. A request that matches no entry has the middleware's own options, and so is still protected."""

import re
from collections.abc import Collection, Mapping
from typing import Any, Final, Literal

from .._forms import BadValueError
from .head import Head
from .route import EXEMPT, Marker, Route, RouteOptions
from .rules import NOT_FOR_WEBHOOKS, require

Routes = Mapping[str, RouteOptions | Literal[Marker.EXEMPT]]

_PARAMETER: Final = re.compile(r"\{([A-Za-z_]\w*)(:path)?\}")
_ONE_ROUTE: Final = ("recover would judge the requests of other routes too: "
                     "move it to one entry of routes, without a wildcard, and give that an operation of its own. "
                     "A new operation has new keys, so change it only once the route's retries have ended "
                     "and its doubts are resolved")
_NOT_INHERITED_BY_WEBHOOKS: Final = (*NOT_FOR_WEBHOOKS, "key_from", "first_sent", "first_sent_from", "operation", "outcomes")


class Table:
    """Routes by the names that the framework's router gives them. An exempt route is None."""

    def __init__(self, routes: Routes | None, options: Mapping[str, Any]) -> None:
        self._default = Route(options)
        self._routes = {name: None if own is EXEMPT else _route(name, own, options) for name, own in (routes or {}).items()}
        protected = [self._default, *filter(None, self._routes.values())]
        for route in protected:
            is_shared = "webhook" in route.rules and sum(it.operation == route.operation for it in protected) > 1
            require(not is_shared, f"a webhook needs an operation of its own, but another route has {route.operation} too")
            is_own = route is not self._default and route.operation != "http"
            require(not route.recovery or (is_own and sum(it.operation == route.operation for it in protected) == 1), _ONE_ROUTE)
        for name, entry in self._routes.items():
            require(not (entry and entry.recovery and (name.endswith("*") or ":path}" in name)), _ONE_ROUTE)
        self._protected = protected

    def may_protect(self, head: Head) -> bool:
        """Whether any route protects the method of this request."""
        return any(route.for_request(head) for route in self._protected)

    def get(self, name: str) -> Route | None:
        """The route of the name itself, or else of the innermost namespace (`admin:*`) or blueprint (`admin.*`)."""
        return next((self._routes[entry] for entry in _entries(name) if entry in self._routes), self._default)

    def check_names(self, known: Collection[str], kind: str) -> None:
        """Raises BadValueError for an entry that would never apply."""
        for name in self._routes:
            require(name in known or any(name in _entries(it) for it in known), f"routes: {name!r} is not {kind}")


class PathTable(Table):
    """Routes by patterns such as `/charges/{id}` and `/files/{name:path}`, for a middleware that runs before the router."""

    def __init__(self, routes: Routes | None, options: Mapping[str, Any]) -> None:
        super().__init__(routes, options)
        require(not self._default.key_names("path"), "key_from: a key from the path needs an entry in routes that names it")
        self._loose: list[tuple[re.Pattern[str], Route | None]] = []
        self._exact = [(re.compile(_regex(path), re.DOTALL), route) for path, route in self._routes.items()]
        for path, route in self._routes.items():
            if route:  # Routers accept other spellings, and `$` a final line feed. Only an exemption must match exactly.
                loose = re.compile(_regex(path.rstrip("/") or "/") + "/?\n?", re.DOTALL | re.IGNORECASE)
                has_key = all(name in loose.groupindex for name in route.key_names("path"))
                require(has_key, f"routes[{path!r}]: key_from names no parameter of this path")
                self._loose.append((loose, route))
                self._refuse_if_hidden(path)

    def _refuse_if_hidden(self, path: str) -> None:
        samples = [_PARAMETER.sub(rest, _PARAMETER.sub(lambda it: it[0] if it[2] else "\0", path)) for rest in ("\0", "\0/" * 16)]
        patterns = zip(self._routes, self._exact, strict=True)
        first = next(name for name, (pattern, _) in patterns if all(map(pattern.fullmatch, samples)))
        require(first == path, f"routes[{path!r}] never applies, since {first!r} comes before it")

    def match(self, path: str) -> tuple[Route | None, dict[str, str]]:
        """The route of a decoded path, and its parameters."""
        for patterns, spelling in ((self._exact, path or "/"), (self._loose, re.sub("/+", "/", f"/{path}"))):
            for pattern, route in patterns:
                if match := pattern.fullmatch(spelling):
                    return route, match.groupdict()
        return self._default, {}

    def check_paths(self, known: Collection[str]) -> None:
        """Raises BadValueError for an entry that fits none of the router's patterns."""
        for path in self._routes:
            require(any(_overlap(path, it) for it in known), f"routes: {path!r} is not a path of this application")


def as_sent(parameters: Mapping[str, Any], pattern: str, path: str) -> dict[str, Any]:
    """The parameters of a pattern such as `/orders/<int:id>`. Those that fill a segment have its text, as in the gateway."""
    names, segments = _segments(pattern), _segments(path)
    pairs = zip(names, segments, strict=True) if len(names) == len(segments) and "<path:" not in pattern else ()
    return {**parameters, **{match[1]: text for name, text in pairs if (match := re.fullmatch(r"<(?:[^<>]+:)?(\w+)>", name))}}


def _segments(path: str) -> list[str]:
    return path.strip("/").split("/")


def _overlap(one: str, other: str) -> bool:
    ours, theirs = _segments(one.lower()), _segments(other.lower())
    for our, their in zip(ours, theirs, strict=False):
        if ":path}" in our + their:
            return True
        if our != their and "{" not in our + their:
            return False
    return len(ours) == len(theirs) or ":path}" in max(ours, theirs, key=len)[min(len(ours), len(theirs))]


def _entries(name: str) -> list[str]:
    return [name, *reversed([f"{name[:separator.end()]}*" for separator in re.finditer("[:.]", name)])]


def _route(name: str, own: Any, inherited: Mapping[str, Any]) -> Route:
    try:
        require(isinstance(own, Mapping), "must be a dict of options, or hapax.EXEMPT")
        left_out = _NOT_INHERITED_BY_WEBHOOKS if own.get("webhook", inherited.get("webhook")) else ()
        return Route({**{option: value for option, value in inherited.items() if option not in left_out}, **own})
    except BadValueError as error:
        raise BadValueError(f"routes[{name!r}]: {error}") from None


def _regex(path: str) -> str:
    is_valid = path.startswith("/") and not re.search(r"[{}<>*?]", _PARAMETER.sub("", path))
    require(is_valid, f"routes: {path!r} is not a path such as /charges/{{id}} or /files/{{name:path}}")
    regex, end = "", 0
    for parameter in _PARAMETER.finditer(path):
        regex += re.escape(path[end:parameter.start()])
        regex += f"(?P<{parameter[1]}>{'.*' if parameter[2] else '[^/]+'})"
        end = parameter.end()
    return regex + re.escape(path[end:])
