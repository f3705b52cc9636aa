//! The requests that a route matches: a method, and a path in axum's syntax.

use super::path_spellings::{Spellings, decode, short};
use axum::http::Method;
use matchit::Router;

/// A method and a path.
#[derive(Clone, Debug)]
pub(super) struct Target {
    method: Method,
    /// As written, in lower case.
    written: Router<()>,
    /// Decoded, and also shortened: a route, too, may be written with escapes or a slash at its end.
    decoded: Vec<Router<()>>,
    /// Two of its paths, whose parameters only a parameter matches: with one segment for `{*rest}`, and with many.
    samples: [String; 2],
}

impl Target {
    /// Parses `POST /charges/{id}/refund`.
    ///
    /// # Errors
    /// A description of the problem.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let (method, path) = text.split_once(' ').ok_or("is not a method and a path (POST /charges/{id})")?;
        let path = path.trim_start();
        let known = [Method::POST, Method::PATCH, Method::PUT, Method::DELETE];
        let method = known.into_iter().find(|known| known.as_str() == method);
        let method = method.ok_or("does not begin with POST, PATCH, PUT or DELETE")?;
        if !path.starts_with('/') {
            return Err("has a path that does not begin with /".to_owned());
        }
        if path.split('/').any(|segment| segment.starts_with([':', '*'])) {
            return Err("has a parameter that is not in braces: {name}, {*rest}".to_owned());
        }
        let written =
            router(&path.to_ascii_lowercase()).map_err(|why| format!("has a malformed path: {why}"))?;
        // An escaped brace is text, and not a parameter.
        let literal = path.to_ascii_lowercase().replace("%7b", "{{").replace("%7d", "}}");
        let decoded = decode(&literal);
        let decoded = [short(&decoded), decoded].iter().filter_map(|path| router(path).ok()).collect();
        let samples = [1, 16].map(|segments| sample(&path.to_ascii_lowercase(), segments));
        Ok(Self { method, written, decoded, samples })
    }

    /// Whether it matches every request that the other does.
    pub(super) fn covers(&self, other: &Self) -> bool {
        self.method == other.method && other.samples.iter().all(|path| self.written.at(path).is_ok())
    }

    /// Whether a request may reach the route's handler: with any of `methods`, and any spelling of its path. Such a
    /// request must not bypass its protection.
    pub(super) fn matches(&self, methods: &[Method], path: &Spellings) -> bool {
        let has = |router: &Router<()>| path.sent.iter().chain(&path.decoded).any(|it| router.at(it).is_ok());
        methods.contains(&self.method) && (has(&self.written) || self.decoded.iter().any(has))
    }

    /// Whether a request can reach no other handler: with all of `methods`, and every spelling of its path. Only such a request
    /// is exempt.
    pub(super) fn matches_only(&self, methods: &[Method], path: &Spellings) -> bool {
        let is_matched =
            |it: &String| self.decoded.iter().chain([&self.written]).any(|router| router.at(it).is_ok());
        methods.iter().all(|it| *it == self.method) && path.sent.iter().chain(&path.decoded).all(is_matched)
    }

    /// Whether any spelling of a path matches, whatever the method.
    pub(super) fn matches_path(&self, path: &Spellings) -> bool {
        self.matches(std::slice::from_ref(&self.method), path)
    }

    /// Whether a request matches without an override or decoding, though perhaps as `/charges/`, `//charges`,
    /// `/Charges`, `/x/../charges` or `/charges;v=1`.
    pub(super) fn matches_as_sent(&self, method: &Method, path: &Spellings) -> bool {
        self.method == *method && path.sent.iter().any(|it| self.written.at(it).is_ok())
    }
}

fn router(path: &str) -> Result<Router<()>, matchit::InsertError> {
    let mut router = Router::new();
    router.insert(path, ())?;
    // Protecting all paths below another one includes that path itself; `/{*path}` alone does not match `/`.
    if let Some((above, _)) = path.split_once("/{*") {
        router.insert(if above.is_empty() { "/" } else { above }, ())?;
    }
    Ok(router)
}

fn sample(path: &str, rest_segments: usize) -> String {
    let filled = path.split('/').map(|segment| match segment.split_once('{').zip(segment.rsplit_once('}')) {
        Some(((before, name), _)) if name.starts_with('*') => {
            format!("{before}{}", vec!["\0"; rest_segments].join("/"))
        }
        Some(((before, _), (_, after))) => format!("{before}\0{after}"),
        None => segment.to_owned(),
    });
    filled.collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_covers_those_whose_every_path_it_matches() {
        for (first, second, expected) in [
            ("POST /{*path}", "POST /hooks/{id}", true),
            ("POST /a/{*path}", "POST /a/b/{*rest}", true),
            ("POST /a/{id}", "POST /A/b", true),
            ("POST /a/{id}", "POST /a/{other}", true),
            ("POST /a/b", "POST /a/{id}", false),
            ("POST /a/{id}", "POST /a/{*rest}", false),
            ("POST /a/{id}/{*rest}", "POST /a/{id}/b/{*rest}", true),
            ("PUT /{*path}", "POST /a", false),
        ] {
            let [one, other] = [first, second].map(|text| Target::parse(text).expect("a target"));
            assert_eq!(one.covers(&other), expected, "{first}, {second}");
        }
    }

    #[test]
    fn paths_match_as_in_axum() {
        let matches = |target: &str, method: Method, path: &str| {
            Target::parse(target).expect("a target").matches(&[method], &Spellings::of(path))
        };
        for (target, path, expected) in [
            ("POST /charges", "/charges", true),
            ("POST /charges", "/charges/", true),
            ("POST /charges", "//charges", true),
            ("POST /charges", "/x/%2E%2e/charges/.;v=1", true),
            ("POST /charges", "/charges/7", false),
            ("POST /charges", "/%63harges", true),
            ("POST /charges", "/charges%", false),
            ("POST /charges/{id}/refund", "/charges/7/refund", true),
            ("POST /charges/{id}/refund", "/charges/a%2Fb/refund", true),
            ("POST /{*path}", "/a/b/c", true),
            ("POST /{*path}", "/", true),
            ("POST /Shops/{*path}", "/shops", true),
            ("POST /shops/{*path}", "/shops/", true),
            ("POST /shops/{*path}", "/shops2", false),
            ("POST /charges", "/CHARGES", true),
        ] {
            assert_eq!(matches(target, Method::POST, path), expected, "{target} {path}");
        }
        assert!(!matches("PUT /charges", Method::POST, "/charges"));
    }

    #[test]
    fn a_path_matches_however_it_is_escaped() {
        for (target, path) in [
            ("POST /charges:capture", "/charges%3Acapture"),
            ("POST /charges:capture", "/charges%253acapture/"),
            ("POST /charges%3Acapture", "/charges:capture"),
            ("POST /überweisung", "/%C3%BCberweisung"),
            ("POST /überweisung", "/%C3%9CBERWEISUNG"),
            ("POST /%C3%BCberweisung", "/überweisung"),
            ("POST /a/b", "/a%2Fb"),
            ("POST /a/b", "/a%5Cb"),
            ("POST /a/b", "/x%2F..%2Fa%2F%2Fb%2F"),
            ("POST /a b", "/a%20b"),
            ("POST /a:b", "/x%2Fy/../a%3Ab"),
            ("POST /charges/", "/charges"),
            ("POST /charges/{id}/a:b", "/charges/7%2F8/a%3Ab"),
            ("POST /charges/{id}/a:b", "/charges/%FF/a%3Ab"),
        ] {
            let (parsed, spellings) = (Target::parse(target).expect("a target"), Spellings::of(path));
            assert!(parsed.matches(&[Method::POST], &spellings), "{target} {path}");
            assert!(!parsed.matches_as_sent(&Method::POST, &spellings), "{target} {path}");
        }
        for (target, path) in
            [("POST /charges", "/charges.json"), ("POST /%7Bid%7D", "/7"), ("POST /a/b", "/a%3Ab")]
        {
            let parsed = Target::parse(target).expect("a target");
            assert!(!parsed.matches(&[Method::POST], &Spellings::of(path)), "{target} {path}");
        }
    }

    #[test]
    fn what_is_no_target_is_refused() {
        for text in [
            "",
            "POST",
            "/charges",
            "GET /charges",
            "post /charges",
            "POST charges",
            "POST /:id",
            "POST /*rest",
            "POST /{id",
        ] {
            assert!(Target::parse(text).is_err(), "{text}");
        }
    }
}
