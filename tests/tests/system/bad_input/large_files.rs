//! A file that is far too large is refused by a named limit, before it is read to its end.

use anyhow::{Result, ensure};
use hapax_tests::{Spec, TestCluster, program};
use std::fs::File;
use std::io::Write as _;

#[tokio::test(flavor = "multi_thread")]
async fn every_command_names_the_limit_of_its_file() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let path = cluster.path("large");
    let mut file = File::create(&path)?;
    file.write_all(b"key\n1\n")?;
    // The rest is a hole, which takes no room.
    file.set_len(65 << 20)?;

    let out = cluster.path("out");
    for (line, part) in [
        ("server --config FILE", "limit of 64 MiB"),
        ("gateway --config FILE", "limit of 64 MiB"),
        ("policy set FILE", "limit of 64 MiB"),
        ("policy diff FILE", "limit of 64 MiB"),
        ("cert trust us --authority FILE OUT", "limit of 64 MiB"),
        (
            "import FILE --operation pay --key key --state success",
            "line 3: the line is longer than 2 MiB; --skip-bad-rows",
        ),
    ] {
        let line = line.replace("FILE", &path.to_string_lossy()).replace("OUT", &out.to_string_lossy());
        let ran = cluster.command().run(&line.split(' ').collect::<Vec<_>>()).await?;
        ensure!(ran.status != 0 && ran.stderr.contains(part), "{line}: {:.500}", ran.stderr);
    }

    // Parsed, these would take 5 GB and 1.4 GB.
    let values = format!("a = [{}]", "1,".repeat(30_000_000));
    let tables = Vec::from_iter((0..19_900).map(|line| format!("k{line}{}=1\n", ".a".repeat(49)))).concat();
    for (line, text) in
        [("server --config", &values), ("gateway --config", &tables), ("policy diff", &values)]
    {
        std::fs::write(&path, text)?;
        let mut capped = tokio::process::Command::new("sh");
        capped.args(["-c", &format!("ulimit -d 1000000; exec \"$0\" {line} \"$1\""), program!()]).arg(&path);
        let refusal = String::from_utf8(capped.env("HAPAX_CLUSTER", cluster.seeds()).output().await?.stderr)?;
        ensure!(refusal.contains("limit of 1,000,000 values"), "{line}: {refusal:.500}");
    }

    File::create(&path)?.set_len(17 << 20)?;
    let ran = cluster.command().run(&["audit", "show", &path.to_string_lossy()]).await?;
    ensure!(ran.status == 1 && ran.stderr.contains("longer than 16 MiB"), "{:.500}", ran.stderr);
    cluster.finish()
}
