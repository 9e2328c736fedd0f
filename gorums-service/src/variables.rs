//! The environment variables that stand in for flags.

use std::env;
use std::ffi::OsString;
use std::fmt::Display;
use std::str::FromStr;

use crate::Error;

/// The variables of a program. Without a prefix, it has none.
#[derive(Clone, Debug, Default)]
pub(crate) struct Variables {
    prefix: Option<String>,
}

impl Variables {
    pub(crate) fn with_prefix(prefix: &str) -> Self {
        Self {
            prefix: Some(prefix.trim_suffix('_').to_owned()),
        }
    }

    /// Returns the value of the variable that ends in `suffix`, if that is set.
    pub(crate) fn get(&self, suffix: &str) -> Result<Option<OsString>, Error> {
        match self.name(suffix).and_then(env::var_os) {
            // A template that lacks a value must not switch a setting off.
            Some(value) if value.is_empty() => Err(self.invalid(suffix, "it is empty")),
            value => Ok(value),
        }
    }

    /// Like [`get`](Self::get), but also parses the value.
    pub(crate) fn parse<T: FromStr<Err: Display>>(&self, suffix: &str) -> Result<Option<T>, Error> {
        let Some(value) = self.get(suffix)? else {
            return Ok(None);
        };

        let text = value.to_str();
        let text = text.ok_or_else(|| self.invalid(suffix, "it is not UTF-8"))?;
        let parsed = text.parse().map_err(|error| self.invalid(suffix, error))?;
        Ok(Some(parsed))
    }

    /// Returns the error for an invalid value of the variable that ends in `suffix`.
    pub(crate) fn invalid(&self, suffix: &str, reason: impl Display) -> Error {
        let name = self.name(suffix).unwrap_or_default();
        let flag = suffix.to_ascii_lowercase();
        Error::Usage(format!(
            "cannot use {name}, which stands in for --{flag}: {reason}"
        ))
    }

    /// Returns a text that follows a flag in a message, such as " (META_TLS)".
    pub(crate) fn hint(&self, suffix: &str) -> String {
        let name = self.name(suffix);
        name.map(|name| format!(" ({name})")).unwrap_or_default()
    }

    fn name(&self, suffix: &str) -> Option<String> {
        Some(format!("{}_{suffix}", self.prefix.as_ref()?))
    }
}
