//! The service through which clients read a member's view, and operators change it.

use gorums_runtime::Context;
use gorums_runtime::tonic::Status;
use gorums_store::DiskFailed;

use super::acceptor::Acceptor;
use super::{Locked, Shared};
use crate::View;
use crate::proto::views_gorums::ViewsReplica;
use crate::proto::{self, GetRequest, Proposal, State, Vote};

impl ViewsReplica for Shared {
    async fn get(&self, _: &Context, _: GetRequest) -> Result<State, Status> {
        // A view has been agreed on before any member learns it, so it need not be durable here.
        Ok(self.state(&self.lock()))
    }

    async fn store(&self, ctx: &Context, view: proto::View) -> Result<State, Status> {
        self.authorize(ctx)?;
        let view = parse(Some(view))?;
        self.learn(&view)?;

        let has_newer_view = self.lock().acceptor.number() > view.number();
        if !has_newer_view {
            until_cancelled(ctx, self.settle()).await?;
        }
        Ok(self.state(&self.lock()))
    }

    async fn prepare(&self, ctx: &Context, proposal: Proposal) -> Result<Vote, Status> {
        self.authorize(ctx)?;
        let voters = parse(proposal.view)?;

        let prepare = |acceptor: &mut Acceptor| acceptor.prepare(&voters, proposal.ballot);
        until_cancelled(ctx, self.vote(&voters, prepare)).await
    }

    async fn accept(&self, ctx: &Context, proposal: Proposal) -> Result<Vote, Status> {
        self.authorize(ctx)?;
        let voters = parse(proposal.view)?;
        let next = parse(proposal.next)?;
        let keeps_epoch = voters.number() == 0 || next.epoch() == voters.epoch();
        if !keeps_epoch || next.number() != voters.number() + 1 {
            return Err(Status::invalid_argument(
                "the proposed view does not follow the voters' view",
            ));
        }

        if !self.operators.admit(ctx, &self.system, next.members()) {
            return Err(Status::permission_denied(
                "the next view would no longer admit this operator, so its command could not finish; \
                 use another member's certificate",
            ));
        }

        let accept = |acceptor: &mut Acceptor| acceptor.accept(&voters, proposal.ballot, &next);
        until_cancelled(ctx, self.vote(&voters, accept)).await
    }
}

impl Shared {
    pub(super) fn authorize(&self, context: &Context) -> Result<(), Status> {
        let locked = self.lock();
        let stored = locked.acceptor.view.clone();
        let heard = locked.heard.clone();
        drop(locked);

        let is_operator = match &stored {
            // The member's own list can still have a member that has been removed.
            Some(view) => self.operators.admit(context, &self.system, view.members()),
            None => {
                let seeds = self.seeds.iter().map(|(id, address)| (*id, &**address));
                let members = heard.iter().flat_map(View::members).chain(seeds);
                self.operators.admit(context, &self.system, members)
            }
        };

        if is_operator {
            return Ok(());
        }
        Err(Status::permission_denied(
            "only an operator may change the view or copy the data; use an operator's credentials, such as the \
             certificate of a member of the current view",
        ))
    }

    /// Waits until the member can answer a copy in its view.
    async fn settle(&self) -> Result<(), Status> {
        let (number, saved) = {
            let locked = self.lock();
            (locked.acceptor.number(), locked.saved.clone())
        };
        // After a crash, the member must not serve older views again.
        saved.await.map_err(unavailable)?;
        self.disk.ready().await.map_err(unavailable)?;

        let mut locked = self.lock();
        locked.settled = locked.settled.max(number);
        Ok(())
    }

    /// Applies a phase of Paxos among `voters`, and returns the vote once it is durable.
    async fn vote(
        &self,
        voters: &View,
        phase: impl FnOnce(&mut Acceptor) -> bool,
    ) -> Result<Vote, Status> {
        self.learn(voters)?;

        let (vote, saved) = {
            let mut locked = self.lock();
            let is_granted = phase(&mut locked.acceptor);
            if is_granted {
                locked.save(&self.disk);
            }

            let vote = Vote {
                is_granted,
                state: Some(self.state(&locked)),
                ballots: Some(locked.acceptor.ballots.clone()),
            };
            (vote, locked.saved.clone())
        };
        saved.await.map_err(unavailable)?;

        // An outdated file may have forgotten a vote. The first view needs every founder, so any
        // other founder remembers it.
        if vote.is_granted && voters.number() > 0 {
            self.disk.ready().await.map_err(unavailable)?;
        }
        Ok(vote)
    }

    fn state(&self, locked: &Locked) -> State {
        let has_view = locked.acceptor.view.is_some();
        let heard = locked.heard.as_ref().filter(|_| !has_view);
        State {
            heard: heard.map(View::to_proto),
            has_tables: self.tables.is_some(),
            has_own_storage: self.tables.is_none(),
            ..locked.acceptor.state()
        }
    }
}

async fn until_cancelled<T>(
    context: &Context,
    step: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    tokio::select! {
        biased;
        outcome = step => outcome,
        () = context.cancelled() => Err(Status::deadline_exceeded(
            "the member still waits for its disk, or its check for lost state",
        )),
    }
}

fn parse(view: Option<proto::View>) -> Result<View, Status> {
    View::try_from(view.unwrap_or_default()).map_err(Status::invalid_argument)
}

fn unavailable(error: DiskFailed) -> Status {
    Status::unavailable(error.to_string())
}
