//! The steps at the top of each systemd unit, in a directory that stands for `/`.

use super::text;
use anyhow::{Context as _, Result, ensure};
use hapax_tests::{Spec, TestCluster, files, program};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Output};

const NODE: &str = include_str!("../../../../deploy/systemd/hapax.service");
const GATEWAY: &str = include_str!("../../../../deploy/systemd/hapax-gateway.service");

fn setting<'a>(unit: &'a str, name: &str) -> Option<&'a str> {
    unit.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='))
}

/// The user and group id of the unit's user below `root`.
fn ids(unit: &str, root: &Path) -> Result<(u32, u32)> {
    let (users, name) = (fs::read_to_string(root.join("etc/passwd"))?, setting(unit, "User"));
    let line =
        users.lines().find(|line| line.split(':').next() == name).context("the user was not created")?;
    let fields: Vec<&str> = line.split(':').collect();
    Ok((fields[2].parse()?, fields[3].parse()?))
}

fn follow_steps(unit: &str, root: &Path) -> Result<()> {
    let group = format!("root:{} ", setting(unit, "Group").context("no group")?);
    for step in unit.lines().filter_map(|line| line.strip_prefix("#   ")) {
        let mut step = step.replace(" /etc/", &format!(" {}/etc/", root.display()));
        step = step.replace("systemd-sysusers", &format!("systemd-sysusers --root={}", root.display()));
        if step.contains(&group) {
            step = step.replace(&group, &format!("0:{} ", ids(unit, root)?.1));
        }
        let ran = Command::new("sh").args(["-c", &step]).output()?;
        ensure!(ran.status.success(), "{step}: {ran:?}");
    }
    Ok(())
}

/// Runs the unit's `ExecStartPre` as this user and group.
fn check(unit: &str, root: &Path, (user, group): (u32, u32)) -> Result<Output> {
    let words = setting(unit, "ExecStartPre").context("no check")?.split(' ').skip(1);
    let words = words.map(|word| word.replace("/etc/", &format!("{}/etc/", root.display())));
    Ok(Command::new(root.join("hapax")).args(words).env_clear().uid(user).gid(group).output()?)
}

#[tokio::test(flavor = "multi_thread")]
async fn after_its_steps_each_service_can_read_its_own_key() -> Result<()> {
    for unit in [NODE, GATEWAY] {
        ensure!(setting(unit, "DynamicUser").is_none() && setting(unit, "User").is_some());
        ensure!(setting(unit, "User") == setting(unit, "Group"));
    }
    if !rustix::process::geteuid().is_root()
        || Command::new("systemd-sysusers").arg("--version").output().is_err()
    {
        hapax_tests::not_checked("the steps of the units, which need root and systemd-sysusers");
        return Ok(());
    }
    let cluster = TestCluster::prepare(program!(), Spec::nodes(1).secure())?;
    let (root, made) = (cluster.path(""), cluster.certificates()?);
    let (etc, state) = (root.join("etc/hapax"), root.join("state"));
    fs::create_dir_all(&etc)?;
    fs::create_dir(&state)?;
    for dir in [&root, &root.join("etc")] {
        fs::set_permissions(dir, fs::Permissions::from_mode(0o755))?;
    }
    let program = root.join("hapax");
    fs::hard_link(cluster.program(), &program)
        .or_else(|_| fs::copy(cluster.program(), &program).map(drop))?;
    files::copy(&made.of("node-1"), &etc.join("security"))?;
    files::copy(&made.of("admin"), &etc.join("gateway-security"))?;
    let config = fs::read_to_string(cluster.config_file(0))?.replace("../pki/node-1", "security");
    fs::write(etc.join("node.toml"), config.replace(text(&cluster.data_dir(0))?, text(&state)?))?;
    let gateway =
        "listen = '127.0.0.1:0'\nmetrics = '127.0.0.2:0'\nbackend = 'http://127.0.0.1:9'\ncaller = 'one'";
    fs::write(etc.join("gateway.toml"), format!("{gateway}\nsecurity = 'gateway-security'"))?;
    follow_steps(NODE, &root)?;
    follow_steps(GATEWAY, &root)?;
    let (node, gateway) = (ids(NODE, &root)?, ids(GATEWAY, &root)?);
    // systemd does this for `StateDirectory`.
    std::os::unix::fs::chown(&state, Some(node.0), Some(node.1))?;
    for (unit, user, other) in [(NODE, node, gateway), (GATEWAY, gateway, node)] {
        let (own, foreign) = (check(unit, &root, user)?, check(unit, &root, other)?);
        ensure!(own.status.success() && foreign.status.code() == Some(2), "{own:?}\n{foreign:?}");
    }
    cluster.finish()
}
