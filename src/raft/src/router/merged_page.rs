//! A page of a listing or an export for a shard of the founding, from the shards that it has split into.
//!
//! Contract: the slices that are asked cover the founding one exactly once, and a shard answers only for the slice that it has at
//! the position of its page (P12 of splits). The merged page ends where the first of theirs does.

use super::follow::{MOVED_BACKOFF_MAX, Proxy, goes_again};
use super::{Turn, no_leader};
use crate::base::call::Call;
use crate::shard::serve::list::{PAGE_BYTES_MAX, portable_bytes, size_bytes};
use futures_util::future::join_all;
use hapax_core::split::{Slice, is_moved};
use hapax_core::{Address, Answer, Reply, limits};
use tokio::time::sleep;

/// The shards that are asked at once. It bounds the memory for their pages.
const CONCURRENT_PAGES_MAX: usize = 8;

impl Proxy {
    /// Answers a call for a range of a founding shard.
    pub(super) async fn merge_pages(self, call: Call) {
        loop {
            match self.merged(&call).await {
                Some(answer) => return self.caller.deliver(vec![(call.id, answer)]),
                None if self.may_repeat(&call) => sleep(MOVED_BACKOFF_MAX).await,
                None => return self.refuse(&call),
            }
        }
    }

    /// `None` if no shard has answered for some slice.
    async fn merged(&self, call: &Call) -> Option<Answer> {
        let range = call.request.ask.range()?;
        let limit = range.limit.clamp(1, limits::LIST_ROWS);
        let map = self.router.context().map.now();
        let shards = (range.shard..map.modulus()).step_by(map.founded_shards() as usize);
        let mut slices =
            shards.map(|shard| Slice::new(shard, map.modulus()).ok()).collect::<Option<Vec<_>>>()?;
        let share = limit.div_ceil(map.modulus() / map.founded_shards());

        let mut whole = None;
        while !slices.is_empty() {
            let asked = slices.split_off(slices.len().saturating_sub(CONCURRENT_PAGES_MAX));
            let answers = join_all(asked.iter().map(|slice| self.page(call, *slice, share))).await;
            for (slice, answer) in asked.into_iter().zip(answers) {
                if is_moved(&answer.reply) && slice.modulus() == map.modulus() {
                    let attempt = map.split_of(slice.shard())?.order.attempt;
                    slices.extend([attempt.kept(), attempt.child()]);
                } else if matches!(answer.reply, Reply::Error(_)) {
                    return Some(answer).filter(|it| !goes_again(&it.reply));
                } else {
                    whole = Some(joined(whole, answer, limit as usize)?);
                }
            }
        }
        whole
    }

    async fn page(&self, call: &Call, slice: Slice, limit: u32) -> Answer {
        let mut request = call.request.clone();
        if let Some(list) = request.ask.range_mut() {
            list.shard = slice.to_number();
            list.limit = limit;
        }
        let answers = self.send(&[Call { request, ..*call }], Turn::Owner).recv().await;
        answers.and_then(|mut it| it.pop()).map_or_else(|| Answer::refused(no_leader()), |(_, answer)| answer)
    }
}

/// One page of two, under the witness with the lower log time; `None` if they are no pages of one kind.
fn joined(whole: Option<Answer>, part: Answer, limit: usize) -> Option<Answer> {
    let Some(mut whole) = whole else { return Some(part) };
    whole.witness = whole.witness.into_iter().chain(part.witness).min_by_key(|it| it.time);
    match (&mut whole.reply, part.reply) {
        (Reply::Page(page), Reply::Page(part)) => {
            page.rows.extend(part.rows);
            let end = page.next.take().into_iter().chain(part.next).min();
            page.next = cut(
                &mut page.rows,
                end,
                limit,
                |row| &row.address,
                |row| size_bytes(&row.address, &row.view),
            );
        }
        (Reply::Exported(page), Reply::Exported(part)) => {
            page.rows.extend(part.rows);
            let end = page.next.take().into_iter().chain(part.next).min();
            page.next = cut(&mut page.rows, end, limit, |row| &row.0, |row| portable_bytes(&row.0, &row.1));
        }
        _ => return None,
    }
    Some(whole)
}

/// Sorts rows, and keeps those up to `end` that fit a page. Returns the address after which the next page begins.
fn cut<T>(
    rows: &mut Vec<T>,
    end: Option<Address>,
    limit: usize,
    address: fn(&T) -> &Address,
    size: fn(&T) -> usize,
) -> Option<Address> {
    rows.retain(|row| end.as_ref().is_none_or(|end| address(row) <= end));
    rows.sort_by(|one, other| address(one).cmp(address(other)));

    let mut bytes = 0;
    let has_room = |row: &&T| {
        let before = bytes;
        bytes += size(row);
        before < PAGE_BYTES_MAX
    };
    let fitting = rows.iter().take(limit).take_while(has_room).count();
    if fitting == rows.len() {
        return end;
    }
    rows.truncate(fitting);
    rows.last().map(|row| address(row).clone())
}
