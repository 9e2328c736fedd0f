//! Follows the advice of each error, for combinations of options and streams.

use std::collections::BTreeSet;

use super::{CallType, Declared, MethodOption, MethodOptions, Shape};

const MODIFIERS: [MethodOption; 6] = [
    MethodOption::QfWithReq,
    MethodOption::QfWithProgress,
    MethodOption::CustomReturnType,
    MethodOption::PerNodeArg,
    MethodOption::MaxReplyBytes,
    MethodOption::Lane,
];

#[derive(Clone, Debug)]
struct Method {
    options: BTreeSet<MethodOption>,
    shape: Shape,
}

impl Method {
    fn errors(&self) -> Vec<String> {
        let has_lane = self.options.contains(&MethodOption::Lane);
        let options = MethodOptions {
            set: self.options.clone(),
            lane: has_lane.then(|| "bulk".to_owned()),
            ..MethodOptions::default()
        };
        let declared = Declared {
            options: &options,
            shape: self.shape,
            available: MethodOption::ALL,
        };
        declared.broken_rules()
    }

    /// Returns this method after each edit that `error` advises.
    fn after_advice(&self, error: &str) -> Vec<Self> {
        let (cause, advice) = error.split_once("; ").expect("an error has advice");
        let remedies = advice.split(", or ");
        remedies
            .flat_map(|remedy| self.after_remedy(cause, remedy))
            .collect()
    }

    fn after_remedy(&self, cause: &str, remedy: &str) -> Vec<Self> {
        let mut edited = self.clone();
        match remedy {
            "remove `stream` before the request type" => edited.shape.client_stream = false,
            "remove `stream` before the reply type" => edited.shape.server_stream = false,
            "write `returns (stream ...)`" => edited.shape.server_stream = true,
            "remove it" | "remove the option" => _ = edited.options.remove(&options_in(cause)[0]),
            "keep only one" => return self.without_call_type().with_each_option_in(cause),
            _ if remedy.starts_with("add ") => return self.with_each_option_in(remedy),
            _ => return self.without_call_type().with_each_option_in(remedy),
        }
        vec![edited]
    }

    fn without_call_type(&self) -> Self {
        let mut edited = self.clone();
        edited.options.retain(|option| MODIFIERS.contains(option));
        edited
    }

    fn with_each_option_in(&self, text: &str) -> Vec<Self> {
        let with_option = |option| {
            let mut edited = self.clone();
            edited.options.insert(option);
            edited
        };
        options_in(text).into_iter().map(with_option).collect()
    }
}

fn options_in(text: &str) -> Vec<MethodOption> {
    let options: Vec<_> = text
        .split('`')
        .filter_map(|word| MethodOption::from_name(word.strip_prefix("gorums.")?))
        .collect();
    assert!(!options.is_empty(), "no option in {text:?}");
    options
}

/// Returns all methods with up to three call types.
fn methods() -> Vec<Method> {
    let mut sets = vec![BTreeSet::new()];
    for &option in MethodOption::ALL {
        if CallType::from_option(option).is_none() && !MODIFIERS.contains(&option) {
            continue;
        }
        for mut set in sets.clone() {
            set.insert(option);
            let call_types = set.iter().filter(|option| !MODIFIERS.contains(option));
            if call_types.count() <= 3 {
                sets.push(set);
            }
        }
    }

    let mut methods = Vec::new();
    for client_stream in [false, true] {
        for server_stream in [false, true] {
            let shape = Shape {
                client_stream,
                server_stream,
            };
            let with_shape = |options| Method { options, shape };
            methods.extend(sets.iter().cloned().map(with_shape));
        }
    }
    methods
}

fn cause(error: &str) -> &str {
    error.split_once("; ").expect("an error has advice").0
}

#[test]
fn advice_removes_its_error_and_adds_none() {
    for method in methods() {
        let errors = method.errors();

        // The errors after a conflict assume that the conflict is resolved as advised.
        let has_conflict = errors.iter().any(|error| error.contains("conflicting"));
        let followed = if has_conflict { &errors[..1] } else { &errors };

        for error in followed {
            let others = errors.iter().filter(|other| *other != error);
            let known: Vec<&str> = others.map(|other| cause(other)).collect();
            for next in method.after_advice(error).iter().flat_map(Method::errors) {
                assert!(
                    known.contains(&cause(&next)),
                    "{method:?}\n{error}\nleads to\n{next}"
                );
            }
        }
    }
}

#[test]
fn all_violations_are_reported() {
    let method = Method {
        options: BTreeSet::from([
            MethodOption::Rpc,
            MethodOption::QfWithReq,
            MethodOption::CustomReturnType,
            MethodOption::PerNodeArg,
        ]),
        shape: Shape {
            client_stream: true,
            server_stream: true,
        },
    };
    assert_eq!(method.errors().len(), 5);
}
