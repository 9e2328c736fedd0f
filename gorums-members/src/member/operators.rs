//! The callers that may change the view.

use std::fmt;

use gorums_runtime::{Context, NodeId, System, members};

/// The callers that may change a [`Member`](crate::Member)'s view.
///
/// An operator can hand the cluster to other machines, so it needs more trust than a client.
pub struct Operators(Rule);

enum Rule {
    Anyone,
    MemberCertificates,
    Matching(Box<dyn Fn(&Context) -> bool + Send + Sync>),
}

impl Operators {
    /// Admits every caller that the server's TLS and interceptors admit.
    pub fn anyone() -> Self {
        Self(Rule::Anyone)
    }

    /// Admits a caller that claims no id, and whose certificate would prove the id of a member of
    /// the view. A member that has no view yet also trusts the list with which it was started.
    ///
    /// To remove or replace a member, use the certificate of another one. A certificate that the
    /// members share stays valid after the removal of one of them.
    ///
    /// A system without TLS then has no operators.
    pub fn with_member_certificates() -> Self {
        Self(Rule::MemberCertificates)
    }

    /// Admits the callers for which `is_operator` returns `true`.
    pub fn matching(is_operator: impl Fn(&Context) -> bool + Send + Sync + 'static) -> Self {
        Self(Rule::Matching(Box::new(is_operator)))
    }

    /// Returns whether the caller is an operator of these `members`. For `gorums-service`.
    #[doc(hidden)]
    pub fn admit<'a>(
        &self,
        context: &Context,
        system: &System,
        mut members: impl Iterator<Item = (NodeId, &'a str)>,
    ) -> bool {
        match &self.0 {
            Rule::Anyone => true,
            Rule::MemberCertificates => {
                members.any(|(id, address)| members::could_prove(system, context, id, address))
            }
            Rule::Matching(is_operator) => is_operator(context),
        }
    }
}

impl fmt::Debug for Operators {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.0 {
            Rule::Anyone => "Anyone",
            Rule::MemberCertificates => "MemberCertificates",
            Rule::Matching(_) => "Matching",
        })
    }
}
