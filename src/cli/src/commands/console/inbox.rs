//! Reads all doubts and conflicts that the user may see.
//!
//! Contract: the inbox can be shown while it is read, and names each part that it lacks. It is read only when the user asks, since
//! each listing is audited. Each tab of the browser has its own, so that no tab changes the pages or the CSV of another.

use super::item::{Item, ItemId};
use super::{Console, plain};
use crate::session::ask;
use anyhow::{bail, ensure};
use futures_util::{StreamExt as _, stream};
use hapax_core::regions::Prefix;
use hapax_core::request::ListAsk;
use hapax_core::view::Page;
use hapax_core::{Address, Ask, Operation, Reply, StateKind, Tenant, View, limits};
use hapax_server::telemetry::report::{ConflictPage, DoubtRange, InboxRanges, Question, RegionQuestion};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use tokio::sync::mpsc::UnboundedReceiver;

/// Of all tabs together; about 300 MB.
const ITEMS_MAX: usize = 1_000_000;
const TABS_MAX: usize = 16;
/// The shards that are listed at once.
const SHARDS_AT_ONCE: usize = 8;

#[derive(Default)]
pub(super) struct Inbox {
    /// The name that a tab has given itself.
    tab: String,
    pub(super) items: BTreeMap<ItemId, Item>,
    /// What may be missing, each a sentence.
    pub(super) omissions: BTreeSet<String>,
    /// What was listed.
    pub(super) ranges: InboxRanges,
    pub(super) is_reading: bool,
    /// When the reading began.
    pub(super) read_at_ms: u64,
}

pub(super) type SharedInbox = Rc<RefCell<Inbox>>;

/// The inboxes of all tabs, the one used last at the end.
#[derive(Default)]
pub(super) struct Inboxes(Vec<SharedInbox>);

impl Inboxes {
    pub(super) fn of(&mut self, tab: &str) -> Option<SharedInbox> {
        let inbox = self.take(tab)?;
        self.0.push(Rc::clone(&inbox));
        Some(inbox)
    }

    fn take(&mut self, tab: &str) -> Option<SharedInbox> {
        let at = self.0.iter().position(|inbox| inbox.borrow().tab == tab)?;
        Some(self.0.remove(at))
    }

    /// A settled doubt is gone for all tabs.
    pub(super) fn remove(&self, id: &ItemId) {
        for inbox in &self.0 {
            inbox.borrow_mut().items.remove(id);
        }
    }

    /// Drops the inboxes used longest ago, except those being read, and says whether another item fits.
    fn make_room(&mut self) -> bool {
        loop {
            let fits = self.0.iter().map(|inbox| inbox.borrow().items.len()).sum::<usize>() < ITEMS_MAX;
            match self.0.iter().position(|inbox| !inbox.borrow().is_reading) {
                Some(oldest) if !fits || self.0.len() > TABS_MAX => drop(self.0.remove(oldest)),
                _ => return fits,
            }
        }
    }
}

fn omit(inbox: &SharedInbox, sentence: String) {
    inbox.borrow_mut().omissions.insert(sentence);
}

impl Console {
    /// A tab's inbox. Begins to read it if there is none, or if that is asked for and not under way.
    pub(super) fn inbox(&self, tab: &str, reload: bool) -> anyhow::Result<SharedInbox> {
        let mut inboxes = self.inboxes.borrow_mut();
        if let Some(inbox) = inboxes.of(tab).filter(|it| !reload || it.borrow().is_reading) {
            return Ok(inbox);
        }

        inboxes.take(tab);
        let read_at_ms = self.session.wall_ms();
        let inbox = Inbox { tab: tab.to_owned(), is_reading: true, read_at_ms, ..Inbox::default() };
        let inbox = Rc::new(RefCell::new(inbox));
        ensure!(self.to_read.send(Rc::clone(&inbox)).is_ok(), "the console is stopping");
        inboxes.0.push(Rc::clone(&inbox));
        inboxes.make_room();
        Ok(inbox)
    }

    pub(super) async fn keep_reading(&self, mut to_read: UnboundedReceiver<SharedInbox>) {
        let read = async |inbox: SharedInbox| {
            match self.ranges().await {
                Ok(ranges) => Box::pin(self.read(&inbox, &ranges)).await,
                Err(error) => omit(&inbox, format!("No doubts could be listed: {}.", plain(&error))),
            }
            inbox.borrow_mut().is_reading = false;
        };
        stream::poll_fn(|cx| to_read.poll_recv(cx)).for_each_concurrent(TABS_MAX, read).await;
    }

    /// What the user may see.
    pub(super) async fn ranges(&self) -> anyhow::Result<InboxRanges> {
        Box::pin(self.session.report(&Question::Inbox)).await
    }

    async fn read(&self, inbox: &SharedInbox, ranges: &InboxRanges) {
        inbox.borrow_mut().ranges = ranges.clone();
        ranges.omissions.iter().chain(&ranges.gaps).for_each(|it| omit(inbox, it.clone()));

        let shards = stream::iter(0..self.session.shards());
        let doubts = shards.for_each_concurrent(SHARDS_AT_ONCE, |shard| async move {
            for range in &ranges.doubts {
                if let Err(error) = Box::pin(self.read_doubts(inbox, shard, range, ranges)).await {
                    return omit(inbox, format!("Shard {shard} is not listed in full: {}.", plain(&error)));
                }
            }
        });
        let conflicts = async {
            for under in &ranges.conflicts {
                if let Err(error) = self.conflicts(under).await.and_then(|items| self.add(inbox, items)) {
                    omit(inbox, format!("The conflicts of {under} are not listed: {}.", plain(&error)));
                }
            }
        };
        tokio::join!(doubts, Box::pin(conflicts));
    }

    async fn read_doubts(
        &self,
        inbox: &SharedInbox,
        shard: u32,
        range: &DoubtRange,
        ranges: &InboxRanges,
    ) -> anyhow::Result<()> {
        let mut list = ListAsk {
            operation: range.operation.as_ref().map(Operation::new).transpose()?,
            state: Some(StateKind::InDoubt),
            limit: limits::LIST_ROWS,
            ..ListAsk::of_all_tenants(shard)
        };
        if let Some(tenant) = &range.tenant {
            list.tenants = Tenant::new(tenant)?.into();
        }

        let is_home = |address: &Address| !ranges.copies.iter().any(|prefix| prefix.covers(address));
        loop {
            let page = self.page(&list).await?;
            let rows = page.rows.into_iter().filter(|row| is_home(&row.address));
            self.add(inbox, rows.filter_map(|row| Item::of_doubt(row.address, &row.view)))?;
            list.after = page.next;
            if list.after.is_none() {
                return Ok(());
            }
        }
    }

    /// One doubt, as a listing shows it now.
    pub(super) async fn listed(&self, address: &Address) -> anyhow::Result<Option<View>> {
        let before_in = |inbox: &SharedInbox| {
            inbox.borrow().items.range(..(address.clone(), None)).next_back().map(|it| it.1.address.clone())
        };
        let before = self.inboxes.borrow().0.iter().filter_map(before_in).max();
        let mut list = ListAsk {
            shard: address.shard(self.session.shards()),
            tenants: Tenant::new(address.tenant())?.into(),
            operation: Some(Operation::new(address.operation())?),
            state: Some(StateKind::InDoubt),
            after: before.filter(|it| it.pair_bytes() == address.pair_bytes()),
            limit: 16,
        };
        loop {
            let page = self.page(&list).await?;
            let found = page.rows.into_iter().find(|row| row.address == *address);
            list.after = page.next.filter(|next| next < address);
            list.limit = limits::LIST_ROWS;
            if found.is_some() || list.after.is_none() {
                return Ok(found.map(|row| row.view));
            }
        }
    }

    async fn page(&self, list: &ListAsk) -> anyhow::Result<Page> {
        match self.session.call(Ask::List(list.clone())).await?.reply {
            Reply::Page(page) => Ok(page),
            other => bail!("a listing was answered with {}", other.name()),
        }
    }

    /// All conflicts under a prefix.
    pub(super) async fn conflicts(&self, under: &Prefix) -> anyhow::Result<Vec<Item>> {
        let mut inspector = self.session.client().inspect().await?;
        let mut items = Vec::new();
        let mut after = None;
        loop {
            let question = Question::Region(RegionQuestion::Conflicts { under: under.clone(), after });
            let page: ConflictPage = ask(&mut inspector, &question).await?;
            for row in page.conflicts {
                items.extend(Item::of_conflict(row)?);
            }
            after = page.next;
            if after.is_none() {
                return Ok(items);
            }
        }
    }

    fn add(&self, inbox: &SharedInbox, items: impl IntoIterator<Item = Item>) -> anyhow::Result<()> {
        ensure!(self.inboxes.borrow_mut().make_room(), "the console holds at most {ITEMS_MAX} doubts");
        inbox.borrow_mut().items.extend(items.into_iter().map(|item| (item.id(), item)));
        Ok(())
    }
}
