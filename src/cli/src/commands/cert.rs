//! `hapax cert`: certificates for nodes and clients.

use crate::exit::Exit;
use crate::pki;
use crate::render::{Screen, utc};
use anyhow::{Context as _, ensure};
use clap::{Args, Subcommand};
use hapax_host::env::Env;
use hapax_server::config;
use hapax_server::text::values;
use hapax_tls::{ANY_NODE, Credentials, Directory, Kind};
use std::path::PathBuf;

/// Create the certificates of a cluster
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
A security directory contains ca.crt, own.crt and own.key (or tls.crt and tls.key); a node's also access.toml,
which grants roles.

Examples:
  hapax cert init --config node-1.toml --out pki
      an authority in pki/ca, a directory for each node of the file, and one for the first client, admin
  hapax cert client payments --ca pki/ca --out payments
  hapax cert node node-1 --config node-1.toml --ca pki/ca --out pki/node-1
      renews the certificate there
  hapax cert trust us --authority us/ca.crt pki/node-1 pki/node-2 pki/node-3
      lets these nodes accept the nodes of the region us
  hapax cert show payments

Keep pki/ca away from the nodes: with ca.key one can act as any client or node.")]
pub(super) struct CertArgs {
    #[command(subcommand)]
    command: CertCommand,
}

#[derive(Subcommand, Clone, Debug)]
enum CertCommand {
    /// Create a certificate authority, and certificates for all nodes of a configuration
    Init {
        /// Take the names and addresses of the nodes from this configuration file, of any node
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
        /// Write the authority and the certificates to this directory
        #[arg(long, value_name = "DIR", default_value = "pki")]
        out: PathBuf,
        #[command(flatten)]
        validity: Validity,
    },
    /// Create or renew the certificates of all nodes and clients, and create the authority if there is none
    ///
    /// It is safe to repeat, also after an interruption, so a deployment can run it before each start.
    Ensure(EnsureArgs),
    /// Create or renew a client's certificate
    Client {
        /// Name the client, as access.toml does to grant it roles: 1 to 64 of a-z 0-9 . _ -
        name: String,
        #[command(flatten)]
        by: By,
    },
    /// Create or renew a node's certificate
    Node {
        /// Name the node as in cluster.nodes, or give '*' for one certificate that serves every node
        name: String,
        /// Take the addresses under which HTTP tools reach the node from this configuration file, of any node
        #[arg(long, value_name = "FILE", required_unless_present = "host")]
        config: Option<PathBuf>,
        /// Add a host name or address under which HTTP tools reach the node; may be repeated
        #[arg(long, value_name = "HOST")]
        host: Vec<String>,
        #[command(flatten)]
        by: By,
    },
    /// Trust the authority of another region: adds it to regions/NAME.crt in the security directories of nodes
    ///
    /// It counts only on the region port, and only for nodes of that region's cluster id. Earlier authorities stay.
    Trust {
        /// Name the region as in region.peers
        region: String,
        /// Read the authority from this file: ca.crt of that region
        #[arg(long, value_name = "FILE")]
        authority: PathBuf,
        /// Remove all other authorities of that region, once none of its nodes uses them
        #[arg(long)]
        only: bool,
        /// Write to these security directories, of this region's nodes
        #[arg(value_name = "DIR", required = true)]
        dirs: Vec<PathBuf>,
    },
    /// Show the holder and expiry of the certificate in a directory
    Show {
        /// Read this security directory
        dir: PathBuf,
    },
}

#[derive(Args, Clone, Debug)]
#[command(group = clap::ArgGroup::new("nodes").required(true).args(["config", "id"]))]
struct EnsureArgs {
    /// Make a certificate for each node of this configuration file
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Make one certificate for all nodes of the cluster with this cluster.id, in the directory node
    #[arg(long, value_name = "HEX", value_parser = values::digest)]
    id: Option<[u8; 16]>,
    /// Add a host name or address under which HTTP tools reach the nodes; may be repeated
    #[arg(long, value_name = "HOST")]
    host: Vec<String>,
    /// Make a certificate for this client; may be repeated
    #[arg(long, value_name = "NAME")]
    client: Vec<String>,
    /// Copy this file to each node's directory as access.toml, and make a certificate for each client in it
    #[arg(long, value_name = "FILE")]
    access: Option<PathBuf>,
    /// Keep the authority and the certificates in this directory
    #[arg(long, value_name = "DIR", default_value = "pki")]
    out: PathBuf,
    #[command(flatten)]
    validity: Validity,
}

impl EnsureArgs {
    fn wanted(&self) -> anyhow::Result<pki::Wanted> {
        let hosts = |name: &str, client: &str, peer: &str| {
            [pki::hosts(name, client, peer), self.host.clone()].concat()
        };
        let (cluster, nodes) = match (&self.config, self.id) {
            (Some(config), _) => {
                let (cluster, id) = config::cluster_of(config)?;
                (
                    id,
                    cluster
                        .nodes
                        .iter()
                        .map(|it| (it.name.clone(), hosts(&it.name, &it.client, &it.peer)))
                        .collect(),
                )
            }
            (None, id) => {
                let any = (ANY_NODE.to_owned(), hosts("localhost", "localhost", "localhost"));
                (id.context("give --config or --id")?, vec![any])
            }
        };
        let read = |path: &PathBuf| {
            hapax_server::config::read_toml(path).with_context(|| format!("cannot read {}", path.display()))
        };
        Ok(pki::Wanted {
            cluster,
            nodes,
            clients: self.client.clone(),
            access: self.access.as_ref().map(read).transpose()?,
        })
    }
}

#[derive(Args, Clone, Debug)]
struct Validity {
    /// Make the certificates valid for this many days: 1 to 3650
    #[arg(long, value_name = "NUMBER", default_value_t = 365, value_parser = clap::value_parser!(u64).range(1..=3650))]
    days: u64,
}

#[derive(Args, Clone, Debug)]
struct By {
    /// Sign with the authority in this directory
    #[arg(long, value_name = "DIR", default_value = "pki/ca")]
    ca: PathBuf,
    /// Write the certificate to this directory
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    #[command(flatten)]
    validity: Validity,
}

impl CertArgs {
    /// Runs the subcommand.
    pub(super) fn run(&self, screen: Screen) -> anyhow::Result<Exit> {
        let now_s = Env::real().clock.wall_ms() / 1000;
        let issue = |by: &By, holder: (Kind, &str), hosts: &[String]| {
            pki::issue(&pki::authority(&by.ca)?, holder, hosts, &by.out, (by.validity.days, now_s))
        };
        let text = match &self.command {
            CertCommand::Init { config, out, validity } => {
                let (cluster, id) = config::cluster_of(config)?;
                pki::init((&cluster, id), &[(pki::ADMIN, pki::admin())], out, (validity.days, now_s))?;
                let nodes: Vec<&str> = cluster.nodes.iter().map(|node| node.name.as_str()).collect();
                let clients: Vec<&str> = cluster.nodes.iter().map(|node| node.client.as_str()).collect();
                let dir = out.display();
                format!(
                    "created {dir}/ca, {dir}/admin and {dir}/NODE for {}\n\n\
                     next:\n  \
                     copy {dir}/NODE to that node as the directory security beside its configuration file, and add:\n    \
                     [security]\n    dir = \"security\"\n  \
                     start all nodes, then: hapax init --security-dir {dir}/admin --cluster {}\n  \
                     keep {dir}/ca away from the nodes: with ca.key one can act as any client or node\n",
                    nodes.join(", "),
                    clients.join(",")
                )
            }
            CertCommand::Ensure(args) => {
                let ensured = pki::ensure(args.wanted()?, &args.out, (args.validity.days, now_s))?;
                let (out, days, names) =
                    (args.out.display(), args.validity.days, ensured.directories.join(", "));
                let authority = if ensured.has_new_authority {
                    "a NEW authority, which no running cluster trusts"
                } else {
                    "its authority"
                };
                format!("{out} has certificates for {days} days in {names}, from {authority}\n")
            }
            CertCommand::Client { name, by } => {
                issue(by, (Kind::Client, name), &[])?;
                format!(
                    "created {}\n\nnext: grant it a role in access.toml on every node:\n  \
                     [clients.{name}]\n  caller = [\"TENANT:OPERATION\"]\n",
                    by.out.display()
                )
            }
            CertCommand::Node { name, config, host, by } => {
                let mut hosts = pki::hosts(name, "localhost", "localhost");
                hosts.extend_from_slice(host);
                if let Some(config) = config {
                    let (cluster, id) = config::cluster_of(config)?;
                    ensure!(
                        pki::authority(&by.ca)?.cluster() == id,
                        "the authority in {} is that of another cluster.id than {} has, so the node would refuse the certificate: \
                         a new cluster needs a new authority, from `hapax cert init`",
                        by.ca.display(),
                        config.display()
                    );
                    let nodes: Vec<_> =
                        cluster.nodes.iter().filter(|node| node.name == *name || name == ANY_NODE).collect();
                    ensure!(!nodes.is_empty(), "{} has no node {name}", config.display());
                    hosts.extend(
                        nodes.iter().flat_map(|node| pki::hosts(&node.name, &node.client, &node.peer)),
                    );
                }
                hosts.retain(|host| host != ANY_NODE);
                hosts.sort();
                hosts.dedup();
                issue(by, (Kind::Node, name), &hosts)?;
                format!(
                    "created {}\n\nnext: copy own.crt and own.key, and nothing else, to the security directory of {name}; \
                     it takes them within 10 s\na new node also needs ca.crt, and the access.toml of the others\n",
                    by.out.display()
                )
            }
            CertCommand::Trust { region, authority, only, dirs } => {
                let trusted = pki::trust(region, authority, dirs, *only)?;
                format!(
                    "wrote regions/{region}.crt in each directory\n{trusted}\nnext: copy it to every node, give each [region.peers.{region}], \
                     and have {region} trust this region's ca.crt\n"
                )
            }
            CertCommand::Show { dir } => show(dir)?,
        };
        screen.out(text.as_bytes())?;
        Ok(Exit::Ok)
    }
}

fn show(dir: &std::path::Path) -> anyhow::Result<String> {
    let files = Directory::new(dir).read()?;
    let found = Credentials::read(&files)?;
    Ok(format!(
        "{}\n  valid until      {}\n  authority until  {}\n  sha256           {}\n",
        found.identity,
        utc(found.expires_s * 1000),
        utc(found.ca_expires_s * 1000),
        hex::encode(found.digest)
    ))
}
