//! An array indexed by gRPC status code.

use tonic::Code;

/// The number of gRPC status codes.
const CODE_COUNT: usize = 17;

/// One value for each status code.
#[derive(Debug, Default)]
pub(super) struct ByCode<T>([T; CODE_COUNT]);

impl<T> ByCode<T> {
    pub(super) fn of(&self, code: Code) -> &T {
        // Every code is below `CODE_COUNT`; the modulo only rules out a panic.
        &self.0[code as usize % CODE_COUNT]
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Code, &T)> {
        let codes = (0..).map(Code::from_i32);
        codes.zip(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::code_name;

    #[test]
    fn each_code_has_its_own_slot() {
        let codes: Vec<Code> = ByCode::<()>::default()
            .iter()
            .map(|(code, ())| code)
            .collect();
        assert_eq!(codes.len(), CODE_COUNT);
        for (number, code) in codes.into_iter().enumerate() {
            assert_eq!(code as usize, number);
            assert_eq!(code_name(code) == "UNKNOWN", number == 2);
        }
    }
}
