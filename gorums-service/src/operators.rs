//! The check that tells a member's operators from its clients.

use std::sync::Arc;

use gorums_members::{Member, Operators};
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, System};

/// The check of a member's [operators](crate::Service::operators). Clones share the rule.
#[derive(Clone, Debug)]
pub struct OperatorCheck(Rule);

#[derive(Clone, Debug)]
enum Rule {
    /// The member's view decides which certificates are those of members.
    WithViews(Member),
    /// The members of the system decide that.
    WithoutViews(System, Arc<Operators>),
}

impl OperatorCheck {
    pub(crate) fn with_views(member: &Member) -> Self {
        Self(Rule::WithViews(member.clone()))
    }

    pub(crate) fn without_views(system: &System, operators: Operators) -> Self {
        Self(Rule::WithoutViews(system.clone(), Arc::new(operators)))
    }

    /// Succeeds if the caller of `context` is an operator.
    ///
    /// # Errors
    ///
    /// `PermissionDenied` for any other caller.
    pub fn authorize(&self, context: &Context) -> Result<(), Status> {
        let (system, operators) = match &self.0 {
            Rule::WithViews(member) => return member.authorize(context),
            Rule::WithoutViews(system, operators) => (system, operators),
        };

        let nodes = system.manager().nodes();
        let members: Vec<_> = nodes.map(|node| (node.id(), node.address())).collect();
        let members = members.iter().map(|(id, address)| (*id, address.as_str()));
        if operators.admit(context, system, members) {
            return Ok(());
        }
        Err(Status::permission_denied(
            "only an operator may do this; use an operator's credentials, such as the certificate of a \
             current member",
        ))
    }
}
