//! Warns about `debug_redact` in messages that this run does not write.

use crate::descriptor::{Redacted, Sources, redacted};
use crate::parameters::{Parameters, any_matches};
use crate::problem::Problem;

/// Returns a warning for each redacted field of a message that comes from elsewhere.
pub(crate) fn unredacted_fields(sources: &Sources, parameters: &Parameters) -> Vec<Problem> {
    let mut warnings = Vec::new();
    for Redacted {
        source,
        message,
        fields,
    } in redacted(sources)
    {
        let name = &message.full_name;
        if any_matches(&parameters.skip_debug, name) {
            continue;
        }

        let cause = if parameters.is_extern(name) {
            "extern_path"
        } else if !parameters.messages {
            "messages=false"
        } else {
            continue;
        };

        let text = format!(
            "`debug_redact` may have no effect, because `{cause}` leaves the message to other \
             code; make sure that its `Debug` hides the field, which prost's does not, and \
             then silence this warning with `skip_debug=.{name}`"
        );
        warnings.extend(fields.iter().map(|field| source.problem_of(field, &text)));
    }
    warnings
}
