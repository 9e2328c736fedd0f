//! A member's view and its votes on the next one, as a state machine without I/O.

use gorums_runtime::prost::Message;
use gorums_store::{StoredViews, ViewRecord};

use crate::View;
use crate::proto::{Ballots, Entry, Record, State};

/// The disk id of a file that has served without views.
pub(crate) const DISK_WITHOUT_VIEWS: u64 = 0;

/// The stored state of a member, with its identity.
#[derive(Debug)]
pub(super) struct Acceptor {
    pub(super) id: u32,
    pub(super) disk_id: u64,
    /// The list with which the member was started, ordered by id.
    pub(super) seeds: Vec<Entry>,
    /// `None` until a view has listed the disk.
    pub(super) view: Option<View>,
    pub(super) ballots: Ballots,
}

/// The error for a view that does not descend from the same `init` or `restore`.
#[derive(Debug)]
pub(super) struct OtherEpoch;

impl Acceptor {
    pub(super) fn load(id: u32, seeds: Vec<Entry>, stored: &StoredViews) -> Result<Self, String> {
        let record = Record::decode(stored.record.as_slice()).map_err(|error| error.to_string())?;
        Ok(Self {
            id,
            disk_id: stored.disk_id,
            seeds,
            view: record.view.map(View::try_from).transpose()?,
            ballots: record.ballots.unwrap_or_default(),
        })
    }

    pub(super) fn record(&self) -> ViewRecord {
        let record = Record {
            view: self.view.as_ref().map(View::to_proto),
            ballots: Some(self.ballots.clone()),
            ..Record::default()
        };
        ViewRecord {
            bytes: record.encode_to_vec(),
            has_been_listed: self.has_been_listed(),
        }
    }

    pub(super) fn state(&self) -> State {
        State {
            id: self.id,
            disk_id: self.disk_id,
            view: self.view.as_ref().map(View::to_proto),
            seeds: self.seeds.clone(),
            ..State::default()
        }
    }

    /// Returns the number of the stored view, or 0.
    pub(super) fn number(&self) -> u64 {
        self.view.as_ref().map_or(0, View::number)
    }

    /// Adopts `view` if it is newer, and returns whether it has.
    ///
    /// A disk without a view adopts only one that lists it. So it belongs to no epoch until then,
    /// and a stray file cannot pass for a former member's.
    pub(super) fn learn(&mut self, view: &View) -> Result<bool, OtherEpoch> {
        if view.number() == 0 {
            return Ok(false);
        }
        if self
            .view
            .as_ref()
            .is_some_and(|own| own.epoch() != view.epoch())
        {
            return Err(OtherEpoch);
        }

        let concerns_disk = self.view.is_some() || view.lists(self.id, self.disk_id);
        let adopts = concerns_disk && view.number() > self.number();
        if adopts {
            self.view = Some(view.clone());
            self.ballots = Ballots::default();
        }
        Ok(adopts)
    }

    /// Promises to accept no lower `ballot` for the successor of `voters`. Returns whether it has.
    pub(super) fn prepare(&mut self, voters: &View, ballot: u64) -> bool {
        let is_granted = self.votes_in(voters) && ballot > self.ballots.promised;
        if is_granted {
            self.ballots.promised = ballot;
        }
        is_granted
    }

    /// Accepts `next` as the successor of `voters`. Returns whether it has.
    pub(super) fn accept(&mut self, voters: &View, ballot: u64, next: &View) -> bool {
        let is_granted = self.votes_in(voters) && ballot >= self.ballots.promised;
        if is_granted {
            self.ballots = Ballots {
                promised: ballot,
                accepted: ballot,
                next: Some(next.to_proto()),
            };
        }
        is_granted
    }

    fn votes_in(&self, voters: &View) -> bool {
        // Two lists of founders could found two clusters.
        let founders = self.seeds.iter().map(|seed| seed.id);
        let has_own_founders = voters.number() > 0 || voters.ids().eq(founders);
        has_own_founders && voters.number() == self.number() && voters.lists(self.id, self.disk_id)
    }

    fn has_been_listed(&self) -> bool {
        self.view.is_some() || self.disk_id == DISK_WITHOUT_VIEWS
    }
}
