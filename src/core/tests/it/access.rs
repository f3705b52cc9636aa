//! Who may do what: every verb with every role, scopes, and what a change of the table takes away.

use crate::requests::{claim_ask, complete_ask, correct_ask, renew_ask};
use crate::stages::{Stage, stage as stage_of};
use crate::world::success;
use hapax_core::access::{AccessError, ClientTable};
use hapax_core::command::ForgetMode;
use hapax_core::request::{
    ExportAsk, ForgetAsk, GetAsk, ImportAsk, ListAsk, ReleaseAsk, RenewAsk, ResolveAsk,
};
use hapax_core::seen_doubt::{IfUnchanged, SeenDoubt};
use hapax_core::{
    Access, AccessTable, Address, Ask, ErrorCode, Key, LogTime, Operation, OutcomeClass, Permit, Principal,
    ReadRights, Reason, Reply, Role, StateKind, Tenant, Token, View, ViewLevel,
};
use std::collections::BTreeMap;

fn access(clients: &str) -> Access {
    Access::new(&table(clients)).unwrap()
}

fn table(clients: &str) -> AccessTable {
    toml::from_str(clients).unwrap()
}

fn at(tenant: &str, operation: &str) -> Address {
    Address::new(&Tenant::new(tenant).unwrap(), &Operation::new(operation).unwrap(), &Key::new("k").unwrap())
}

fn get(address: Address) -> Ask {
    Ask::Get(GetAsk { address, fingerprint: None, wait_ms: 0, stale: false })
}

fn list(tenant: &str, operation: Option<&str>) -> Ask {
    Ask::List(ListAsk {
        shard: 0,
        tenants: Tenant::new(tenant).unwrap().into(),
        operation: operation.map(|operation| Operation::new(operation).unwrap()),
        state: None,
        after: None,
        limit: 1,
    })
}

fn list_in(state: StateKind, tenant: &str) -> Ask {
    let Ask::List(all) = list(tenant, None) else { unreachable!() };
    Ask::List(ListAsk { state: Some(state), ..all })
}

fn forget(mode: ForgetMode, force: bool) -> Ask {
    let (address, token) = (at("acme", "pay"), Token::NONE);
    Ask::Forget(ForgetAsk { address, token, mode, force, reason: Reason::default() })
}

/// Every verb, on `acme:pay`.
fn verbs() -> BTreeMap<&'static str, Ask> {
    let (address, token) = (at("acme", "pay"), Token::NONE);
    let release = || ReleaseAsk { address: address.clone(), token, reason: None };
    let renewal = RenewAsk { address: address.clone(), ..renew_ask() };
    let resolve = ResolveAsk {
        address: address.clone(),
        token,
        outcome: None,
        retention_ms: None,
        reason: Reason::default(),
    };
    let seen = SeenDoubt { since: Default::default(), evidence: None };
    let mut correction = correct_ask(success());
    correction.address = address.clone();
    let mut claim = claim_ask();
    claim.address = address.clone();
    let mut completion = complete_ask(OutcomeClass::Success, None);
    completion.address = address.clone();
    BTreeMap::from([
        ("claim", Ask::Claim(claim)),
        ("renew", Ask::Renew(renewal)),
        ("complete", Ask::Complete(completion)),
        ("release", Ask::Release(release())),
        ("release unknown", Ask::ReleaseUnknown(release())),
        ("get", get(address.clone())),
        ("list", list("acme", None)),
        ("list doubts", list_in(StateKind::InDoubt, "acme")),
        ("list results", list_in(StateKind::Completed, "acme")),
        ("resolve seen", Ask::ResolveSeen(Box::new(IfUnchanged { resolve: resolve.clone(), seen }))),
        ("resolve", Ask::Resolve(resolve)),
        ("correct", Ask::Correct(correction)),
        ("erase", forget(ForgetMode::Erase, false)),
        ("erase by force", forget(ForgetMode::Erase, true)),
        ("reset", forget(ForgetMode::Reset, false)),
        ("reset by force", forget(ForgetMode::Reset, true)),
    ])
}

fn ask(access: &Access, client: &str, ask: &Ask) -> Result<Permit, String> {
    access.check(&Principal::new(client).unwrap(), ask).map_err(|refusal| {
        assert!(refusal.definite);
        format!("{} {}", refusal.code.name(), refusal.field.unwrap_or_default())
    })
}

#[test]
fn each_role_allows_its_verbs_and_no_other() {
    let cases: [(&str, &[&str]); 6] = [
        ("caller", &["claim", "renew", "complete", "release", "release unknown", "get"]),
        ("resolver", &["list doubts", "resolve", "resolve seen"]),
        ("reader", &["get", "list", "list doubts", "list results"]),
        (
            "operator",
            &["get", "list", "list doubts", "list results", "resolve", "resolve seen", "correct", "erase"],
        ),
        ("admin", &["erase by force", "reset", "reset by force"]),
        ("monitor", &[]),
    ];
    for (role, allowed) in cases {
        let grant = if role == "monitor" { "true" } else { "['acme']" };
        let access = access(&format!("[clients.ann]\n{role} = {grant}"));
        for (name, verb) in verbs() {
            let expected = if allowed.contains(&name) { Ok(role) } else { Err("forbidden verb".to_owned()) };
            assert_eq!(
                ask(&access, "ann", &verb).map(|permit| permit.role.name()),
                expected,
                "{role} {name}"
            );
        }
        let monitor = access.check_monitor(&Principal::new("ann").unwrap());
        assert_eq!(monitor.is_ok(), role == "monitor");
    }
}

#[test]
fn a_resolver_stays_in_its_own_tenants() {
    let access = access("[clients.ann]\nresolver = ['acme/eu']");
    assert!(ask(&access, "ann", &list_in(StateKind::InDoubt, "acme/eu/m-1")).is_ok());
    for verb in ["list doubts", "resolve", "resolve seen"] {
        assert_eq!(ask(&access, "ann", &verbs()[verb]), Err("forbidden tenant".to_owned()), "{verb}");
    }
}

#[test]
fn who_is_not_listed_is_unauthenticated_whatever_he_asks() {
    let access = access("[clients.ann]\nreader = ['*']");
    for (name, verb) in verbs() {
        for client in ["", "bob", "ann ", "Ann"] {
            assert_eq!(ask(&access, client, &verb), Err("unauthenticated ".to_owned()), "{client} {name}");
        }
    }
    let nobody = Principal::default();
    assert_eq!(access.check_listed(&nobody).unwrap_err().code, ErrorCode::Unauthenticated);
    assert_eq!(access.check_monitor(&nobody).unwrap_err().code, ErrorCode::Unauthenticated);
}

#[test]
fn without_security_everybody_may_do_everything() {
    let open = Access::open();
    for (name, verb) in verbs() {
        assert_eq!(ask(&open, "", &verb), Ok(Permit::OPEN), "{name}");
    }
    assert!(
        open.check_listed(&Principal::default()).is_ok() && open.check_monitor(&Principal::default()).is_ok()
    );
}

#[test]
fn a_scope_covers_whole_segments_and_named_operations() {
    let cases = [
        ("acme", "acme", "pay", ""),
        ("acme", "acme/eu", "pay", ""),
        ("acme", "acme2", "pay", "tenant"),
        ("acme/eu", "acme", "pay", "tenant"),
        ("acme:pay", "acme", "pay", ""),
        ("acme:pay", "acme/eu", "pay", ""),
        ("acme:pay", "acme", "pay.card", "operation"),
        ("acme:pay.*", "acme", "pay.card", ""),
        ("acme:pay.*", "acme", "pay", "operation"),
        ("acme:*", "acme", "pay", ""),
        ("*", "zeta", "ship", ""),
        ("*:ship", "zeta", "ship", ""),
        ("*:ship", "zeta", "pay", "operation"),
    ];
    for (scope, tenant, operation, refused) in cases {
        let access = access(&format!("[clients.ann]\ncaller = ['{scope}']"));
        let expected = if refused.is_empty() { Ok(()) } else { Err(format!("forbidden {refused}")) };
        assert_eq!(
            ask(&access, "ann", &get(at(tenant, operation))).map(drop),
            expected,
            "{scope} {tenant} {operation}"
        );
    }
}

#[test]
fn a_listing_needs_a_grant_for_all_that_it_shows() {
    let access = access("[clients.ann]\nreader = ['acme:pay.*', 'zeta']");
    assert_eq!(ask(&access, "ann", &list("acme", None)).map(drop), Err("forbidden operation".to_owned()));
    assert_eq!(
        ask(&access, "ann", &list("acme", Some("ship"))).map(drop),
        Err("forbidden operation".to_owned())
    );
    assert!(ask(&access, "ann", &list("acme", Some("pay.card"))).is_ok());
    assert!(ask(&access, "ann", &list("zeta/eu", None)).is_ok());
}

#[test]
fn roles_that_hold_in_one_place_show_what_they_show_together() {
    let access = access(
        "[clients.ann]\ncaller = ['acme']\noperator = ['*']\n[clients.eve]\noperator = ['*']\nreader = ['zeta']",
    );
    let reads = |client, tenant| ask(&access, client, &get(at(tenant, "pay"))).unwrap();
    let both = Permit { role: Role::Operator, reads: ReadRights::CALLER.and(ReadRights::OPERATOR) };
    assert_eq!(reads("ann", "acme"), both);
    assert_eq!(reads("ann", "zeta").reads, ReadRights::OPERATOR);
    assert_eq!(reads("eve", "zeta").reads, ReadRights::READER);
}

#[test]
fn a_client_keeps_its_connections_while_it_loses_nothing() {
    let before = access("[clients.ann]\ncaller = ['acme']\nmonitor = true");
    let ann = Principal::new("ann").unwrap();
    let keeps = |after: &str| access(after).keeps(&before, &ann);
    assert!(keeps("[clients.ann]\ncaller = ['zeta', 'acme']\nmonitor = true\nreader = ['*']\n[clients.bob]"));
    assert!(!keeps("[clients.ann]\ncaller = ['acme:pay']\nmonitor = true"));
    // A wider grant takes nothing away.
    assert!(keeps("[clients.ann]\ncaller = ['*']\nmonitor = true"));
    let narrow = access("[clients.ann]\ncaller = ['acme/eu:pay.card', 'zeta:ship.*']");
    let after = |after: &str| access(&format!("[clients.ann]\ncaller = {after}")).keeps(&narrow, &ann);
    assert!(
        after("['acme:pay.*', 'zeta:sh*']") && after("['acme', 'zeta']") && after("['*:pay.*', '*:ship.*']")
    );
    assert!(
        !after("['acme:pay.*']")
            && !after("['acme:pay.*', 'zeta:ship.air']")
            && !after("['acme/us', 'zeta']")
    );
    assert!(!keeps("[clients.ann]\ncaller = ['acme']"));
    assert!(!keeps("[clients.bob]\ncaller = ['acme']"));
    assert!(Access::open().keeps(&Access::open(), &ann) && !before.keeps(&Access::open(), &ann));
}

#[test]
fn tokens_and_revoked_certificates_are_found_by_their_digests() {
    let (one, two) = ("ab".repeat(32), "0F".repeat(32));
    let access = access(&format!("revoked = ['{two}']\n[clients.ann]\ntokens = ['{one}']\nrate = 5"));
    let ann = Principal::new("ann").unwrap();
    assert_eq!(access.client_of_token(&[0xab; 32]), Some(&ann));
    assert_eq!(access.client_of_token(&[0x0f; 32]), None);
    assert!(access.is_revoked(&[0x0f; 32]) && !access.is_revoked(&[0xab; 32]));
    assert_eq!(access.rate(&ann), Some(5));
}

#[test]
fn a_table_that_breaks_its_rules_is_refused_by_the_entry_at_fault() {
    let fault = |text: &str| {
        let AccessError { field, .. } = Access::new(&table(text)).unwrap_err();
        field
    };
    let digest = "ab".repeat(32);
    assert_eq!(fault("[clients.'Ann']"), "clients.Ann");
    assert_eq!(fault("[clients.'a\\nb']").lines().count(), 1);
    assert_eq!(fault("[clients.ann]\ncaller = ['a', 'a:']"), "clients.ann.caller[1]");
    assert_eq!(fault("[clients.ann]\nadmin = ['a:b*c']"), "clients.ann.admin[0]");
    assert_eq!(fault("[clients.ann]\nreader = ['']"), "clients.ann.reader[0]");
    assert_eq!(fault("[clients.ann]\nrate = 0"), "clients.ann.rate");
    assert_eq!(fault("revoked = ['x']"), "revoked[0]");
    assert_eq!(fault(&format!("[clients.ann]\ntokens = ['{digest}', '{digest}']")), "clients.ann.tokens[1]");
    let shared = format!("[clients.ann]\ntokens = ['{digest}']\n[clients.bob]\ntokens = ['{digest}']");
    assert_eq!(fault(&shared), "clients.bob.tokens[0]");
    assert!(toml::from_str::<AccessTable>("[clients.ann]\nwriter = ['a']").is_err(), "an unknown role");
    let _every_field_has_a_default = ClientTable::default();
}

/// A node that passes a get on knows no record, and takes from the reply what its own table would not have shown.
#[test]
fn a_reply_of_another_node_shows_what_both_tables_allow() {
    let (anna, ask) = (Principal::new("anna").unwrap(), get(at("acme", "pay")));
    for stage in Stage::ALL {
        let staged = stage_of(stage);
        let record = staged.world.record();
        let view = |level| record.map_or_else(View::absent, |record| record.view(LogTime(staged.now), level));
        let full = || Reply::State(Box::new(view(ViewLevel::Full)));
        for (role, level) in
            [("reader", ViewLevel::Full), ("operator", ViewLevel::Summary), ("caller", ViewLevel::Outline)]
        {
            let table = access(&format!("[clients.anna]\n{role} = [\"acme\"]"));
            assert_eq!(
                table.limit(&anna, &ask, full()),
                Reply::State(Box::new(view(level))),
                "{stage:?} {role}"
            );
        }
        let gone = access("[clients.anna]\ncaller = [\"other\"]").limit(&anna, &ask, full());
        assert!(matches!(gone, Reply::Error(refusal) if refusal.code == ErrorCode::Forbidden));
        assert_eq!(Access::open().limit(&anna, &ask, full()), full());
    }
}

#[test]
fn only_an_admin_of_the_cluster_reads_its_maps() {
    let access = access(
        "[clients.all]\ncaller = ['*']\nreader = ['*']\noperator = ['*']\nadmin = ['acme']\n\
         [clients.root]\nadmin = ['.cluster']",
    );
    for ask in [get(at(".cluster", "map")), list(".cluster", None)] {
        let check = |name| access.check(&Principal::new(name).unwrap(), &ask);
        assert_eq!(check("all").unwrap_err().code, ErrorCode::Forbidden);
        assert_eq!(check("root").unwrap().role, Role::Admin);
    }
}

#[test]
fn a_listing_of_all_tenants_needs_a_reader_or_an_operator_of_everything() {
    let all = ListAsk::of_all_tenants(0);
    let of_pay = ListAsk { operation: Some(Operation::new("pay").unwrap()), ..all.clone() };
    for (grant, expected) in [
        ("reader = ['*']", Ok("reader")),
        ("operator = ['*']", Ok("operator")),
        ("operator = ['acme']", Err("forbidden tenant")),
        ("operator = ['*:pay']", Err("forbidden tenant")),
        ("reader = ['.cluster']", Err("forbidden tenant")),
        ("caller = ['*']\nadmin = ['*']\nmonitor = true", Err("forbidden tenant")),
    ] {
        let access = access(&format!("[clients.ann]\n{grant}"));
        for listing in [&all, &of_pay] {
            let role = ask(&access, "ann", &Ask::List(listing.clone())).map(|permit| permit.role.name());
            assert_eq!(role, expected.map_err(str::to_owned), "{grant}");
        }
    }
}

#[test]
fn an_import_needs_an_operator_and_an_export_a_reader() {
    let import = |tenant| Ask::Import(ImportAsk { address: at(tenant, "pay"), ..crate::imports::any_ask() });
    let export = |range: Ask| Ask::Export(ExportAsk { list: range.range().unwrap().clone(), since: None });
    let all = Ask::List(ListAsk::of_all_tenants(0));
    let asks = [import("acme"), import("zeta"), export(list("acme", None)), export(all), import(".cluster")];
    for (grant, expected) in [
        ("operator = ['acme']", [true, false, false, false, false]),
        ("reader = ['acme']", [false, false, true, false, false]),
        ("reader = ['*']\noperator = ['*']\nadmin = ['*']", [true, true, true, true, false]),
        ("caller = ['*']\nresolver = ['*']\nadmin = ['*']", [false; 5]),
    ] {
        let access = access(&format!("[clients.ann]\n{grant}"));
        assert_eq!(asks.each_ref().map(|it| ask(&access, "ann", it).is_ok()), expected, "{grant}");
    }
}

#[test]
fn an_operator_is_one_only_within_the_scopes() {
    let ann = Principal::new("ann").unwrap();
    let asked = [
        (Some("acme/eu"), Some("pay")),
        (Some("acme"), None),
        (Some("zeta"), Some("pay")),
        (None, Some("pay")),
        (None, None),
    ];
    for (grant, expected) in [
        ("operator = ['*']", [true, true, true, true, true]),
        ("operator = ['*:pay']", [true, false, true, true, false]),
        ("operator = ['acme']", [true, true, false, false, false]),
        ("reader = ['*']\nadmin = ['*']", [false; 5]),
    ] {
        let access = access(&format!("[clients.ann]\n{grant}"));
        let allowed = asked.map(|(tenant, operation)| access.check_operator(&ann, tenant, operation).is_ok());
        assert_eq!(allowed, expected, "{grant}");
        let stranger = access.check_operator(&Principal::default(), None, None);
        assert_eq!(stranger.unwrap_err().code, ErrorCode::Unauthenticated);
    }
    assert_eq!(Access::open().check_operator(&ann, None, None), Ok(()));
}
