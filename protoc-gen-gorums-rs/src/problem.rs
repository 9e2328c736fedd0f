//! A single diagnostic.

use std::fmt;

/// An error or warning about the input, with a remedy.
///
/// Displayed as `file.proto:line: Service.Method: cause; remedy`. Unknown parts are omitted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    file: Option<String>,
    line: Option<u32>,
    subject: Option<String>,
    text: String,
}

impl Problem {
    /// Creates a problem without a location. `text` has the form "cause; remedy".
    pub(crate) fn new(text: impl Into<String>) -> Self {
        Self {
            file: None,
            line: None,
            subject: None,
            text: text.into(),
        }
    }

    /// Creates a problem located in `file`.
    pub(crate) fn in_file(file: impl Into<String>, text: impl Into<String>) -> Self {
        Self {
            file: Some(file.into()),
            ..Self::new(text)
        }
    }

    /// Sets the line in the file, if it is known.
    pub(crate) fn at(mut self, line: Option<u32>) -> Self {
        self.line = line;
        self
    }

    /// Sets the service, method, message or field.
    pub(crate) fn about(mut self, subject: impl Into<String>) -> Self {
        self.subject = Some(subject.into());
        self
    }

    /// Returns the import path of the `.proto` file.
    pub fn file(&self) -> Option<&str> {
        self.file.as_deref()
    }

    /// Returns the 1-based line number, or `None` if the descriptors have no source information.
    pub fn line(&self) -> Option<u32> {
        self.line
    }

    /// Returns the name of the affected service, method, message or field.
    pub fn subject(&self) -> Option<&str> {
        self.subject.as_deref()
    }

    /// Returns the cause and its remedy.
    pub fn text(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.file, self.line) {
            (Some(file), Some(line)) => write!(f, "{file}:{line}: ")?,
            (Some(file), None) => write!(f, "{file}: ")?,
            (None, _) => {}
        }
        if let Some(subject) = &self.subject {
            write!(f, "{subject}: ")?;
        }
        f.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn display_omits_unknown_parts() {
        let whole = Problem::in_file("a.proto", "is wrong; fix it")
            .at(Some(3))
            .about("S.M");
        assert_eq!(whole.to_string(), "a.proto:3: S.M: is wrong; fix it");
        let no_line = Problem::in_file("a.proto", "is wrong").about("S.M");
        assert_eq!(no_line.to_string(), "a.proto: S.M: is wrong");
        assert_eq!(Problem::new("is wrong").to_string(), "is wrong");
    }
}
