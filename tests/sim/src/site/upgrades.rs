//! Rolling upgrades, and the way back.
//!
//! Contract: the simulator has one program. A node of the previous version is one that is held at the previous protocol: its
//! hello says so, the map does not change while it is connected, and it is refused afterwards. The previous program's own code is
//! not simulated (`rolling-upgrade` runs it). A node that the cluster has left behind is upgraded soon, and all are when the faults end.

use super::Site;
use hapax_wire::map::Map;

impl Site<'_> {
    /// Restarts a running node with the other version; none if it has that already, or the map has changed since an upgrade.
    pub(super) fn change_version(&mut self, i: usize, is_old: bool, for_ms: u64, map: &Map) -> Option<()> {
        let is_possible =
            self.is_up(i) && self.machines[i].is_old() != is_old && (!is_old || map.version == 1);
        is_possible.then(|| self.restart_as(i, is_old, for_ms / 4))
    }

    /// Upgrades the nodes that must be.
    pub(super) fn tend_versions(&mut self, map: &Map) {
        let now = self.now_ms();
        for i in 0..self.machines.len() {
            let is_left_behind = map.version > 1 && self.random.permille(200);
            if self.machines[i].is_old() && (is_left_behind || now >= self.plan.heal_at_ms) {
                self.happened(if map.version > 1 { "left behind" } else { "upgraded last" }, i);
                self.restart_as(i, false, 0);
            }
        }
    }

    fn restart_as(&mut self, i: usize, is_old: bool, down_ms: u64) {
        self.happened(if is_old { "downgrade" } else { "upgrade" }, i);
        self.machines[i].set_old(is_old);
        if self.down_until_ms[i].is_none() {
            self.kill(i, self.now_ms() + down_ms);
        }
    }
}
