//! Dates of certificates.

use std::time::SystemTime;

use asn1::DateTime;
use prost_types::Timestamp;
use rustls::pki_types::UnixTime;

const MONTHS: [&str; 12] = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
];

/// The time of a date. `None` if the system has none so early or late.
pub(super) fn time(date: &DateTime) -> Option<SystemTime> {
    let (year, month, day) = (date.year().into(), date.month(), date.day());
    let (hour, minute, second) = (date.hour(), date.minute(), date.second());
    let time = Timestamp::date_time(year, month, day, hour, minute, second).ok()?;
    time.try_into().ok()
}

/// Writes a time like `Jan  1 00:00:00 2026 +00:00`.
pub(super) fn written(time: UnixTime) -> String {
    let seconds = i64::try_from(time.as_secs()).unwrap_or(i64::MAX);
    // Such as `2026-01-01T00:00:00Z`.
    let date = Timestamp { seconds, nanos: 0 }.to_string();
    let fields: Vec<&str> = date.split(['-', 'T', 'Z']).collect();
    if let [year, month, day, time, _] = fields[..]
        && let Ok(month @ 1..=12) = month.parse::<usize>()
        && year.len() == 4
    {
        let (month, day) = (MONTHS[month - 1], day.trim_start_matches('0'));
        return format!("{month} {day:>2} {time} {year} +00:00");
    }
    "an unknown time".to_owned()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn dates_are_those_of_the_gregorian_calendar() {
        for (date, seconds, expected) in [
            ((1970, 1, 1, 0, 0, 0), 0, "Jan  1 00:00:00 1970 +00:00"),
            (
                (1999, 12, 31, 23, 59, 59),
                946_684_799,
                "Dec 31 23:59:59 1999 +00:00",
            ),
            (
                (2000, 2, 29, 12, 30, 5),
                951_827_405,
                "Feb 29 12:30:05 2000 +00:00",
            ),
            (
                (2001, 3, 1, 0, 0, 0),
                983_404_800,
                "Mar  1 00:00:00 2001 +00:00",
            ),
            (
                (2100, 3, 1, 0, 0, 0),
                4_107_542_400,
                "Mar  1 00:00:00 2100 +00:00",
            ),
            (
                (9999, 12, 31, 23, 59, 59),
                253_402_300_799,
                "Dec 31 23:59:59 9999 +00:00",
            ),
        ] {
            let since = Duration::from_secs(seconds);
            assert_eq!(written(UnixTime::since_unix_epoch(since)), expected);
            let (year, month, day, hour, minute, second) = date;
            let date = DateTime::new(year, month, day, hour, minute, second);
            let date = date.expect("a date");
            assert_eq!(
                time(&date),
                Some(SystemTime::UNIX_EPOCH + since),
                "{expected}"
            );
        }
        let late = UnixTime::since_unix_epoch(Duration::from_secs(u64::MAX));
        assert_eq!(written(late), "an unknown time");
    }

    #[test]
    fn there_are_dates_before_1970() {
        let date = DateTime::new(1968, 2, 29, 0, 0, 1).expect("a date");
        let before = Duration::from_secs(672 * 24 * 60 * 60 - 1);
        assert_eq!(time(&date), Some(SystemTime::UNIX_EPOCH - before));
    }
}
