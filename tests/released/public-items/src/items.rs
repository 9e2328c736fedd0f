//! Generates code that uses each public item.

use std::collections::BTreeMap;
use std::fmt::Write;

use serde_json::Value;

use crate::names::Names;
use crate::render::{Renderer, each};

const HEADER: &str =
    "//! Uses all public items of a release by their names and types. `public-items` wrote it.\n\n";

/// Traits that only the compiler may name.
const UNSTABLE: [&str; 3] = [
    "std::marker::Freeze",
    "std::marker::StructuralPartialEq",
    "std::marker::UnsafeUnpin",
];

/// Generates a module that uses all public items of the crate that `json` describes.
pub(crate) fn program(json: &Value) -> String {
    let names = Names::new(json);
    let mut uses = HEADER.to_owned();
    let mut number = 0;
    for (path, item) in names.public() {
        number += 1;
        let _ = writeln!(uses, "mod item_{number} {{ use {path} as _it;");
        for line in of_item(&names, path, item) {
            let _ = writeln!(uses, "    {line}");
        }
        uses.push_str("}\n");
    }
    uses
}

fn of_item(names: &Names<'_>, path: &str, item: &Value) -> Vec<String> {
    let renderer = Renderer {
        names,
        this: path.to_owned(),
    };
    let inner = &item["inner"];
    if inner.get("function").is_some() {
        let call = |arguments: &str| format!("{path}{arguments}");
        return function(&renderer, item, call).into_iter().collect();
    }
    let Some((kind, of)) = inner.as_object().and_then(|inner| inner.iter().next()) else {
        return Vec::new();
    };
    let mut lines = Vec::new();
    match kind.as_str() {
        "struct" | "enum" => {
            let mut traits = BTreeMap::new();
            for implementation in each(&of["impls"]) {
                let implementation = &names.item(implementation)["inner"]["impl"];
                let uses = of_impl(names, implementation, &of["generics"], &mut traits);
                lines.extend(uses.unwrap_or_default());
            }
            for (number, (all, traits)) in traits.iter().enumerate() {
                let traits = traits.join(" + ");
                lines.push(format!("fn is{number}<X: {traits}>() {{}}"));
                lines.push(format!(
                    "fn all{number}{}",
                    all.replace("is::", &format!("is{number}::"))
                ));
            }
            let arguments = arguments(&of["generics"]);
            lines.extend(fields(&renderer, &format!("{path}{arguments}"), of).unwrap_or_default());
            if kind == "enum" {
                lines.extend(variants(names, path, item).unwrap_or_default());
            }
        }
        "trait" => lines.extend(of_trait(names, path, of).unwrap_or_default()),
        _ => {}
    }
    lines
}

/// Returns the names of the parameters, in angle brackets.
fn arguments(generics: &Value) -> String {
    let names: Vec<_> = each(&generics["params"])
        .filter_map(|param| param["name"].as_str())
        .collect();
    if names.is_empty() {
        String::new()
    } else {
        format!("<{}>", names.join(", "))
    }
}

/// Generates a wrapper type whose functions have the recorded signatures and forward to the wrapped
/// type.
fn wrapper<'v>(
    names: &Names<'_>,
    this: &str,
    mut params: Vec<String>,
    conditions: &str,
    items: impl Iterator<Item = &'v Value>,
) -> Option<Vec<String>> {
    // An elided lifetime needs a name here.
    params.retain(|param| param != "'_");
    if this.contains("'_") {
        params.insert(0, "'x".to_owned());
    }
    let this = this.replace("'_", "'x");
    let renderer = Renderer {
        names,
        this: this.clone(),
    };
    let functions = items.filter_map(|item| {
        let name = item["name"].as_str()?;
        let used = match item["inner"].get("assoc_const") {
            Some(of) => renderer
                .ty(&of["type"])
                .map(|ty| format!("fn const_{name}() -> {ty} {{ <{this}>::{name} }}")),
            None => function(&renderer, item, |arguments| {
                format!("<{this}>::{name}{arguments}")
            }),
        };
        if used.is_none() && item["inner"].get("assoc_type").is_none() {
            eprintln!("left out, as it names an item without a known path: {this}::{name}");
        }
        Some(format!("    {}", used?))
    });
    let functions: Vec<_> = functions.collect();
    if functions.is_empty() {
        return None;
    }
    let arguments = params
        .iter()
        .map(|param| param.split(':').next().unwrap_or_default());
    let arguments = arguments
        .collect::<Vec<_>>()
        .join(", ")
        .replace("const ", "");
    let types = arguments
        .split(", ")
        .filter(|name| !name.starts_with('\'') && !name.is_empty());
    let types = types.map(|name| format!("{name},")).collect::<String>();
    let params = params.join(", ");
    let mut lines = vec![
        format!("struct Of<{params}>({this}, std::marker::PhantomData<({types})>){conditions};"),
        format!("impl<{params}> Of<{arguments}>{conditions} {{"),
    ];
    lines.extend(functions);
    lines.push("}".to_owned());
    Some(in_module(lines))
}

fn in_module(mut lines: Vec<String>) -> Vec<String> {
    lines.insert(0, "const _: () = {".to_owned());
    lines.push("};".to_owned());
    lines
}

/// Generates uses of the functions in an impl for a type with `generics`. Implemented traits are
/// collected per type.
fn of_impl(
    names: &Names<'_>,
    of: &Value,
    generics: &Value,
    traits: &mut BTreeMap<String, Vec<String>>,
) -> Option<Vec<String>> {
    if of["is_negative"] == true || !of["blanket_impl"].is_null() {
        return None;
    }
    let outer = Renderer {
        names,
        this: String::new(),
    };
    let this = outer.ty(&of["for"])?;
    let renderer = Renderer {
        names,
        this: this.clone(),
    };
    // Synthetic impls omit the bounds.
    let generics = if of["is_synthetic"] == true {
        generics
    } else {
        &of["generics"]
    };
    let mut params = renderer.params(&generics["params"])?;
    let conditions = renderer.conditions(generics)?;
    if of["trait"].is_null() {
        let items = each(&of["items"]).map(|id| names.item(id));
        return wrapper(names, &this, params, &conditions, items);
    }
    let implemented = renderer.path(&of["trait"])?;
    params.retain(|param| param != "'_");
    // Generic traits would need their parameters where the trait is named.
    let arguments = implemented
        .split_once('<')
        .map_or("", |(_, arguments)| arguments);
    let mut words = arguments.split(|c: char| !c.is_alphanumeric());
    let is_generic = words.any(|word| {
        params
            .iter()
            .any(|param| param.split(':').next() == Some(word))
    });
    // These impls are conditional on the type's contents. A non-generic type has no such
    // conditions.
    let is_derived = of["is_synthetic"] == true
        && (each(&of["generics"]["where_predicates"]).next().is_some() || params.len() > 1);
    let is_unstable = UNSTABLE.contains(&implemented.as_str());
    if is_generic || is_derived || is_unstable || arguments.contains('&') {
        return None;
    }
    let all = format!("<{}>(){conditions} {{ is::<{this}>() }}", params.join(", "));
    traits.entry(all).or_default().push(implemented);
    None
}

fn of_trait(names: &Names<'_>, path: &str, of: &Value) -> Option<Vec<String>> {
    let renderer = Renderer {
        names,
        this: "It".to_owned(),
    };
    let mut params = renderer.params(&of["generics"]["params"])?;
    params.push(format!("It: {path}{}", arguments(&of["generics"])));
    let conditions = renderer.conditions(&of["generics"])?;
    let items = each(&of["items"]).map(|id| names.item(id));
    wrapper(names, "It", params, &conditions, items)
}

/// Generates a forwarding function with the same signature.
fn function(
    renderer: &Renderer<'_>,
    item: &Value,
    call: impl Fn(&str) -> String,
) -> Option<String> {
    let of = item["inner"].get("function")?;
    if item["visibility"] == "crate" || of["header"]["is_unsafe"] == true {
        return None;
    }
    let (mut parameters, mut arguments) = (Vec::new(), Vec::new());
    for (index, input) in each(&of["sig"]["inputs"]).enumerate() {
        let ty = &input[1];
        let by_reference = &ty["borrowed_ref"];
        if input[0] != "self" {
            parameters.push(format!("a{index}: {}", renderer.ty(ty)?));
            arguments.push(format!("a{index}"));
        } else if ty["generic"] == "Self" {
            parameters.push("self".to_owned());
            arguments.push("self.0".to_owned());
        } else if by_reference["type"]["generic"] == "Self" {
            let mutable = if by_reference["is_mutable"] == true {
                "mut "
            } else {
                ""
            };
            let lifetime = by_reference["lifetime"].as_str().unwrap_or_default();
            parameters.push(format!("&{lifetime} {mutable}self"));
            arguments.push(format!("&{mutable}self.0"));
        } else {
            return None;
        }
    }
    let output = match &of["sig"]["output"] {
        Value::Null => String::new(),
        output => format!(" -> {}", renderer.ty(output)?),
    };
    let params = renderer.params(&of["generics"]["params"])?;
    // A type parameter that appears in no argument cannot be inferred.
    let given = params.iter().filter(|param| !param.starts_with('\''));
    let given: Vec<_> = given
        .filter_map(|param| param.trim_start_matches("const ").split(':').next())
        .collect();
    let given = if given.is_empty() {
        String::new()
    } else {
        format!("::<{}>", given.join(", "))
    };
    let params = params.join(", ");
    let conditions = renderer.conditions(&of["generics"])?;
    let (start, end) = if of["header"]["is_async"] == true {
        ("async ", ".await")
    } else {
        ("", "")
    };
    let (name, parameters) = (item["name"].as_str()?, parameters.join(", "));
    let call = call(&format!("{given}({})", arguments.join(", ")));
    Some(format!(
        "{start}fn {name}<{params}>({parameters}){output}{conditions} {{ {call}{end} }}"
    ))
}

/// Generates code that reads the public fields of a struct.
fn fields(renderer: &Renderer<'_>, this: &str, of: &Value) -> Option<Vec<String>> {
    let plain = each(&of["kind"]["plain"]["fields"]);
    let params = renderer.params(&of["generics"]["params"])?.join(", ");
    let conditions = renderer.conditions(&of["generics"])?;
    let lines = plain.filter_map(|id| {
        let field = renderer.names.item(id);
        let (name, ty) = (
            field["name"].as_str()?,
            renderer.ty(&field["inner"]["struct_field"])?,
        );
        Some(format!(
            "fn {name}<{params}>(it: {this}) -> {ty}{conditions} {{ it.{name} }}"
        ))
    });
    Some(lines.collect())
}

/// Generates a match on an enum's variants, which is exhaustive if the enum is.
fn variants(names: &Names<'_>, path: &str, item: &Value) -> Option<Vec<String>> {
    let of = &item["inner"]["enum"];
    let renderer = Renderer {
        names,
        this: path.to_owned(),
    };
    let params = renderer.params(&of["generics"]["params"])?.join(", ");
    let arguments = arguments(&of["generics"]);
    let variants = each(&of["variants"]).filter_map(|id| names.item(id)["name"].as_str());
    let mut arms: Vec<_> = variants
        .map(|name| format!("{path}::{name} {{ .. }} => {{}}"))
        .collect();
    if item["attrs"].to_string().contains("non_exhaustive") {
        arms.push("_ => {}".to_owned());
    }
    Some(vec![format!(
        "fn variants<{params}>(it: {path}{arguments}) {{ match it {{ {} }} }}",
        arms.join(", ")
    )])
}
