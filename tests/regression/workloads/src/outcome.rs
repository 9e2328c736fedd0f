//! The results of a workload, and their text format.

use std::error::Error;
use std::fmt;
use std::str::FromStr;

/// The result of one activity.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The calls that failed or hung, and the streamed messages that did not arrive.
    pub failures: u32,
    /// The mean latency of the others.
    pub latency_ms: u32,
    /// The time from the activity's start to its end.
    pub duration_ms: u32,
    /// The requests of hedged calls that reached a handler.
    pub requests: u32,
}

/// The outcomes of a seed's activities. Its text is one line: the seed, and then
/// `failures/latency_ms/duration_ms/requests` for each activity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub seed: u64,
    pub outcomes: Vec<Outcome>,
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.seed)?;
        for it in &self.outcomes {
            write!(
                f,
                " {}/{}/{}/{}",
                it.failures, it.latency_ms, it.duration_ms, it.requests
            )?;
        }
        Ok(())
    }
}

impl FromStr for Record {
    type Err = Box<dyn Error>;

    fn from_str(line: &str) -> Result<Self, Self::Err> {
        let mut words = line.split(' ');
        Ok(Self {
            seed: words.next().unwrap_or_default().parse()?,
            outcomes: words.map(str::parse).collect::<Result<_, _>>()?,
        })
    }
}

impl FromStr for Outcome {
    type Err = Box<dyn Error>;

    fn from_str(word: &str) -> Result<Self, Self::Err> {
        let numbers: Vec<u32> = word.split('/').map(str::parse).collect::<Result<_, _>>()?;
        let [failures, latency_ms, duration_ms, requests] = numbers[..] else {
            return Err(format!("expected four numbers in {word:?}").into());
        };
        Ok(Self {
            failures,
            latency_ms,
            duration_ms,
            requests,
        })
    }
}
