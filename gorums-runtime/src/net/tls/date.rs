//! Conversion and formatting of certificate dates.

use std::time::SystemTime;

use asn1::DateTime;
use prost_types::Timestamp;
use rustls::pki_types::UnixTime;

/// Converts an ASN.1 date. Returns `None` if the platform cannot represent it.
pub(super) fn system_time(date: &DateTime) -> Option<SystemTime> {
    let time = Timestamp::date_time(
        date.year().into(),
        date.month(),
        date.day(),
        date.hour(),
        date.minute(),
        date.second(),
    );
    time.ok()?.try_into().ok()
}

/// Formats a time as `2026-01-01T00:00:00Z`.
pub(super) fn rfc3339(time: UnixTime) -> String {
    let seconds = i64::try_from(time.as_secs()).unwrap_or(i64::MAX);
    Timestamp { seconds, nanos: 0 }.to_string()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn converts_and_formats_leap_day() {
        let date = DateTime::new(2000, 2, 29, 12, 30, 5).expect("a date");
        let since = Duration::from_secs(951_827_405);
        assert_eq!(system_time(&date), Some(SystemTime::UNIX_EPOCH + since));
        assert_eq!(
            rfc3339(UnixTime::since_unix_epoch(since)),
            "2000-02-29T12:30:05Z"
        );
    }

    #[test]
    fn converts_dates_before_1970() {
        let date = DateTime::new(1968, 2, 29, 0, 0, 1).expect("a date");
        let before = Duration::from_secs(672 * 24 * 60 * 60 - 1);
        assert_eq!(system_time(&date), Some(SystemTime::UNIX_EPOCH - before));
    }
}
