//! What strangers send before they are known, the names in certificates, and the access table.

use hapax_core::request::{Ask, GetAsk, ListAsk};
use hapax_core::{Access, AccessTable, Address, ErrorCode, Key, Operation, Principal, Tenant};
use hapax_server::config::{Layers, load_text};
use hapax_tls::authority::Authority;
use hapax_tls::{Files, Identity, Kind, Port, Tls, identity_in, wall_clock};
use std::sync::LazyLock;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

/// So many seconds after 1970 it is here.
const NOW_S: u64 = 1_800_000_000;

/// An authority with a node and a client.
struct Sides {
    pem: String,
    node: Tls,
    client: Tls,
}

static SIDES: LazyLock<Sides> = LazyLock::new(|| {
    let authority = Authority::new([7; 16], NOW_S).expect("an authority");
    let issue = |kind, name| {
        let issued = authority.issue((kind, name), &[], 1, NOW_S).expect("a certificate");
        (
            Files {
                ca: authority.pem().into(),
                certificate: issued.certificate.clone().into(),
                key: issued.key.into(),
            },
            issued.certificate,
        )
    };
    let ((node, pem), (client, _)) = (issue(Kind::Node, "node-1"), issue(Kind::Client, "ann"));
    let tls = |files| Tls::new(&files, wall_clock(|| NOW_S * 1000)).expect("whole files");
    Sides { pem, node: tls(node), client: tls(client) }
});

fn block_on<T>(future: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
    runtime.block_on(future)
}

/// What a client sends first.
pub(super) fn greetings() -> Vec<Vec<u8>> {
    let greeting = block_on(async {
        let (here, mut there) = duplex(1 << 16);
        let mut heard = vec![0; 1 << 14];
        let read = tokio::select! {
            read = there.read(&mut heard) => read.expect("it speaks first"),
            _ = SIDES.client.dial(Port::Client, here) => 0,
        };
        heard.truncate(read);
        heard
    });
    vec![greeting, b"GET / HTTP/1.1\r\n\r\n".to_vec()]
}

/// Whatever arrives, nobody is let in by it: a certificate's key signs what the node sends.
pub(super) fn greeting(input: &[u8]) -> usize {
    block_on(async {
        let (mut here, there) = duplex(1 << 16);
        here.write_all(input).await.expect("there is room");
        here.shutdown().await.expect("it is open");
        SIDES.node.accept(Port::Client, there).await.map(drop).expect_err("nobody was let in");
        // An answer shows that the greeting was understood.
        let mut heard = Vec::new();
        here.read_to_end(&mut heard).await.expect("it ends");
        usize::from(heard.len() > 64)
    })
}

/// Certificates to begin with.
pub(super) fn certificates() -> Vec<Vec<u8>> {
    vec![SIDES.pem.clone().into_bytes()]
}

/// A name that is found is written as it was read.
pub(super) fn certificate(input: &[u8]) -> usize {
    let found = identity_in(input);
    let as_text = Identity::parse(&String::from_utf8_lossy(input));
    for identity in found.iter().chain(&as_text) {
        assert_eq!(Identity::parse(&identity.to_string()).as_ref(), Some(identity));
    }
    usize::from(found.is_some() || as_text.is_some())
}

/// Tables to begin with.
pub(super) fn tables() -> Vec<Vec<u8>> {
    let digest = "ab".repeat(32);
    let full = format!(
        "revoked = [\"{digest}\"]\n[clients.ann]\ncaller = [\"acme:pay.*\"]\nreader = [\"*\"]\nmonitor = true\nrate = 5\n\
         tokens = [\"{digest}\"]\n"
    );
    vec![full.into(), "[clients.bob]\noperator = [\"acme/eu\", \"zeta:ship\"]\n".into()]
}

/// A table that is taken grants nothing to who is not in it, and says the same when it is printed; one that is refused names
/// the entry in one line.
pub(super) fn access(input: &[u8]) -> usize {
    let text = String::from_utf8_lossy(input);
    let Ok(table) = toml::from_str::<AccessTable>(&text) else { return 0 };
    let access = match Access::new(&table) {
        Ok(access) => access,
        Err(error) => {
            assert!(!error.field.is_empty() && error.to_string().lines().count() == 1, "{error:?}");
            return 0;
        }
    };
    let printed = toml::to_string(&table).expect("a table has a TOML form");
    assert_eq!(toml::from_str::<AccessTable>(&printed).expect("it can be read again"), table);
    let tenant = Tenant::new("acme/eu").expect("valid");
    let operation = Operation::new("pay.card").expect("valid");
    let address = Address::new(&tenant, &operation, &Key::new("k").expect("valid"));
    let asks = [
        Ask::Get(GetAsk { address, fingerprint: None, wait_ms: 0, stale: false }),
        Ask::List(ListAsk {
            shard: 0,
            tenants: tenant.into(),
            operation: None,
            state: None,
            after: None,
            limit: 1,
        }),
    ];
    for ask in &asks {
        for name in table.clients.keys() {
            let principal = Principal::new(name.as_str()).expect("checked");
            let _permit = access.check(&principal, ask);
            assert!(access.keeps(&access, &principal));
        }
        let stranger = access.check(&Principal::default(), ask).expect_err("nobody is listed under no name");
        assert_eq!(stranger.code, ErrorCode::Unauthenticated);
    }
    // The same text is no node's configuration.
    assert!(load_text(&text, &Layers::default()).is_err());
    1
}
