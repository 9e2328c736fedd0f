//! Connections and node streams: their options, failures and recovery.

mod backoff;
mod direct;
mod extreme_options;
mod fixture;
mod goaway;
mod hang_up;
mod negotiation;
mod one_connection;
mod options;
mod preface;
mod silence;
mod silent_uploads;
mod stream_faults;
mod transport_errors;
mod wide_area;
