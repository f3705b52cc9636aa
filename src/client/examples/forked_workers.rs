//! A server that forks its workers: one client, created before the fork, serves the parent and all of its children.
//! Each process reconnects, and each needs its own tokio runtime.
//!
//! Run against `cargo run --profile quick -- dev`:
//! `cargo run -p hapax-client --example forked_workers`
#![expect(clippy::print_stdout, reason = "an example shows what happens")]

mod common;

use anyhow::{Context, Result, ensure};
use common::{check, connect, fresh_name};
use fork::{Fork, fork, waitpid};
use hapax_client::{ClaimRequest, Client, Ending, Executed, address, fingerprint};
use std::convert::Infallible;
use std::process::ExitCode;
use tokio::runtime::{Builder, Runtime};

const WORKERS: u32 = 3;
const JOBS: u32 = 40;

fn runtime() -> Result<Runtime> {
    Ok(Builder::new_current_thread().enable_all().build()?)
}

/// Every process requests every job; each job runs in one of them, and all get its result.
async fn work(client: &Client, run: &str, own: u32) -> Result<u32> {
    let mut ran = 0;
    for job in 0..JOBS {
        let address = address("demo", "jobs.run", format!("{run}:{job}"))?;
        let execute = client.execute(address, fingerprint::of(&job)?);
        let executed =
            execute.run(|_| async move { Ok::<_, Infallible>(Ending::Success((job, own))) }).await?;
        let (_, (result, by)) = executed.outcome().context("a job has no result")?;
        ensure!(*result == job, "job {job} was given the result of job {result}");
        if let Executed::Fresh(_) = executed {
            ensure!(*by == own);
            ran += 1;
        }
    }
    Ok(ran)
}

/// Runs a worker. Its exit status is the number of jobs it ran, or 255 for an error.
fn worker(client: &Client, run: &str, number: u32, parents: &Runtime) -> Result<u8> {
    let claim = ClaimRequest::new(address("demo", "jobs.run", run)?);
    let refused = parents.block_on(client.claim(claim));
    let names_it = refused.is_err_and(|error| error.is_definite() && error.field() == Some("runtime"));
    ensure!(names_it, "the parent's runtime was used by two processes");
    Ok(u8::try_from(runtime()?.block_on(work(client, run, number))?)?)
}

fn main() -> Result<ExitCode> {
    let parents = runtime()?;
    let (client, run) = parents.block_on(async {
        let client = connect().await?;
        let run = fresh_name(&client, "run")?;
        Ok::<_, anyhow::Error>((client, run))
    })?;
    println!("{WORKERS} workers and their parent share {JOBS} jobs and one client:");
    let mut workers = Vec::new();
    for number in 1..=WORKERS {
        match fork()? {
            Fork::Parent(worker) => workers.push(worker),
            Fork::Child => {
                let ran = worker(&client, &run, number, &parents);
                // Exits without dropping what belongs to the parent, above all its runtime.
                std::process::exit(ran.map_or(255, i32::from));
            }
        }
    }
    let mut ran = parents.block_on(work(&client, &run, 0))?;
    println!("  the parent ran {ran}");
    for worker in workers {
        let status = waitpid(worker)?;
        let (by_signal, jobs) = (status & 0x7f, u32::try_from(status >> 8 & 0xff)?);
        ensure!(by_signal == 0 && jobs != 255, "a worker failed: {status}");
        println!("  worker {worker} ran {jobs}");
        ran += jobs;
    }
    check(ran == JOBS, "each job ran once, in one process")?;
    check(client.counters().connects > 0, "the parent's connections are its own")?;
    Ok(ExitCode::SUCCESS)
}
