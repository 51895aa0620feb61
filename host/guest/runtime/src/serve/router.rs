//! Which module a path belongs to: the longest route that matches wins, and a route without a star beats one with. The route
//! `/api/*` has `/api` too. A module that may not serve stands in nobody's way: it has what no other wants, to be refused.
//!
//! A host that some route names has only such routes: to a browser all that answers there is one origin.

use crate::error::StartError;
use crate::module::Module;
use http::{Request, header};
use numax_policy::{Capability, KeyPattern};
use std::collections::BTreeSet;

/// Routes of all modules.
#[derive(Debug, Default)]
pub(super) struct Router {
    /// Longest first, and those of modules that may not serve last.
    routes: Vec<Route>,
    hosts: BTreeSet<String>,
}

#[derive(Debug)]
struct Route {
    pattern: KeyPattern,
    text: String,
    /// The route as the policy has it: `/api/*` also for the implied `/api`.
    declared: String,
    module: usize,
    claim: Claim,
}

/// Of equal routes the first of these wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    Serves,
    /// Its module does not run, and no other is to see its requests meanwhile.
    Awaited,
    Denied,
}

impl Router {
    /// The routes of these modules, by their index; behind the last index those of modules that do not run yet.
    pub(super) fn new<'a>(
        modules: impl Iterator<Item = &'a Module>,
        awaited: &[KeyPattern],
    ) -> Result<Router, StartError> {
        let running = modules.map(|module| {
            let policy = module.grant().policy();
            let claim = if policy.allows(Capability::Serve, "") { Claim::Serves } else { Claim::Denied };
            (module.name(), claim, policy.http().routes.clone())
        });
        Self::build(running.chain([("", Claim::Awaited, awaited.to_vec())]))
    }

    fn build<'a>(
        modules: impl Iterator<Item = (&'a str, Claim, Vec<KeyPattern>)>,
    ) -> Result<Router, StartError> {
        let mut routes: Vec<Route> = Vec::new();
        let mut names: Vec<&str> = Vec::new();
        for (module, (name, claim, patterns)) in modules.enumerate() {
            names.push(name);
            for pattern in patterns {
                let text = pattern.to_string();
                if let Some(other) = routes.iter().find(|r| {
                    (claim, r.claim) == (Claim::Serves, Claim::Serves) && r.text == text && r.module != module
                }) {
                    let first = names.get(other.module).copied().unwrap_or_default().to_owned();
                    return Err(StartError::Route { route: text, first, second: name.to_owned() });
                }
                routes.push(Route { pattern, declared: text.clone(), text, module, claim });
            }
        }
        // Behind those that were written, so that they give way to one that names the very path.
        let folders = routes.iter().filter_map(|route| {
            let text = route.text.strip_suffix("/*").filter(|text| !text.is_empty())?.to_owned();
            Some(Route {
                pattern: KeyPattern::parse(&text).ok()?,
                text,
                declared: route.text.clone(),
                ..*route
            })
        });
        let folders: Vec<_> = folders.collect();
        routes.extend(folders);
        routes.sort_by_key(|r| {
            let star = r.text.ends_with('*');
            (r.claim == Claim::Denied, std::cmp::Reverse(r.text.len() - usize::from(star)), star, r.claim)
        });
        let hosts =
            routes.iter().filter_map(|route| route.text.split('/').next()).filter(|host| !host.is_empty());
        Ok(Router { hosts: hosts.map(str::to_owned).collect(), routes })
    }

    pub(super) fn has_hosts(&self) -> bool {
        !self.hosts.is_empty()
    }

    /// The module for a request, and the route that matched.
    pub(super) fn route<B>(&self, request: &Request<B>) -> Option<(usize, &str)> {
        let path = request.uri().path();
        match self.hosts.first().and_then(|_| host_of(request)).filter(|host| self.hosts.contains(host)) {
            Some(host) if path.starts_with('/') => self.find(&(host + path)),
            _ => self.find(path),
        }
    }

    /// The module for a path, or for a host's name and a path.
    fn find(&self, path: &str) -> Option<(usize, &str)> {
        self.routes
            .iter()
            .find(|r| r.pattern.matches(path.as_bytes()))
            .map(|r| (r.module, r.declared.as_str()))
    }
}

/// The name of the host that a request asks, as routes write it. Its target counts before its header (RFC 9112, 3.2.2).
fn host_of<B>(request: &Request<B>) -> Option<String> {
    let in_header = || request.headers().get(header::HOST)?.to_str().ok()?.split(':').next();
    Some(request.uri().host().or_else(in_header)?.trim_end_matches('.').to_ascii_lowercase())
}

/// Whether a path has a segment `..`, as URLs are read in JavaScript. A guest that resolves it would serve paths beyond its routes.
pub(super) fn climbs(path: &str) -> bool {
    let is_parent =
        |segment: &str| ["..", ".%2e", "%2e.", "%2e%2e"].iter().any(|it| it.eq_ignore_ascii_case(segment));
    path.split(['/', '\\']).any(is_parent)
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Router {
        fn module(&self, path: &str) -> Option<usize> {
            self.find(path).map(|(module, _)| module)
        }
    }

    fn routes(modules: &[(&'static str, &[&str])]) -> Result<Router, StartError> {
        let parse = |patterns: &[&str]| patterns.iter().map(|p| KeyPattern::parse(p).unwrap()).collect();
        Router::build(modules.iter().map(|(name, patterns)| {
            (*name, if *name == "denied" { Claim::Denied } else { Claim::Serves }, parse(patterns))
        }))
    }

    #[test]
    fn the_longest_route_wins() {
        let r = routes(&[("a", &["/*"]), ("b", &["/b/*", "/a/b"]), ("c", &["/b/c*"])]).unwrap();
        let found: Vec<_> = ["/", "/x", "/b/1", "/b/c", "/b/cd", "/a/b", "/a/bc"].map(|p| r.module(p)).into();
        assert_eq!(found, [0, 0, 1, 2, 2, 1, 0].map(Some));
    }

    #[test]
    fn an_exact_route_beats_a_prefix_of_the_same_length() {
        let r = routes(&[("a", &["/x*"]), ("b", &["/x"])]).unwrap();
        assert_eq!((r.module("/x"), r.module("/xy"), r.module("/y")), (Some(1), Some(0), None));
    }

    #[test]
    fn a_folder_has_its_own_path_unless_another_names_it() {
        let r = routes(&[("a", &["/*"]), ("b", &["/b/*"]), ("c", &["/c/*"]), ("d", &["/c"])]).unwrap();
        let found: Vec<_> = ["/b", "/b/", "/bc", "/c", "/c/1", "/"].map(|p| r.module(p)).into();
        assert_eq!(found, [1, 1, 0, 3, 2, 0].map(Some));
    }

    #[test]
    fn two_modules_with_one_route_are_an_error_that_names_both() {
        let e = routes(&[("a", &["/*"]), ("b", &["/*"])]).unwrap_err().to_string();
        assert!(e.contains("a and b") && e.contains("/*"), "{e}");
    }

    #[test]
    fn a_module_that_may_not_serve_takes_no_path_from_one_that_may() {
        let r = routes(&[("denied", &["/*", "/shop/*", "/shop/login"]), ("shop", &["/shop/*"])]).unwrap();
        assert_eq!(["/shop/login", "/shop/x", "/x"].map(|path| r.module(path)), [1, 1, 0].map(Some));
    }

    #[test]
    fn a_host_that_a_route_names_has_no_other_routes() {
        let all: [(_, &[_]); 3] = [
            ("any", &["/*", "/shop/a/much/longer/path"]),
            ("shop", &["s.test/shop/*"]),
            ("denied", &["d.test/*"]),
        ];
        for (target, host, module) in [
            ("/shop/a/much/longer/path", "s.test", Some(1)),
            ("/shop", "S.Test.:8080", Some(1)),
            ("/other", "s.test", None),
            ("http://s.test:1/shop/x", "other.test", Some(1)),
            ("http://other.test/shop/x", "s.test", Some(0)),
            ("/x", "s.test/shop", Some(0)),
            ("/shop/x", "[::1]:80", Some(0)),
            ("/x", "d.test", Some(2)),
        ] {
            let request = Request::get(target).header(header::HOST, host).body(()).unwrap();
            assert_eq!(routes(&all).unwrap().route(&request).map(|it| it.0), module, "{target} on {host}");
        }
    }

    #[test]
    fn only_a_whole_segment_climbs() {
        assert!(["/a/../b", "/a/..", "/a/%2E./b", "/a/x\\..\\b"].into_iter().all(climbs));
        assert!(!["/a..b", "/...", "/./a", "/..%2f"].into_iter().any(climbs));
    }
}
