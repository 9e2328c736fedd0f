//! Renders types and generics as Rust source. Yields `None` for anything that refers to an item
//! without a known path.

use serde_json::Value;

use crate::names::Names;

/// A renderer for the types and generics of one item.
pub(crate) struct Renderer<'a> {
    pub(crate) names: &'a Names<'a>,
    /// The type that `Self` stands for.
    pub(crate) this: String,
}

/// Returns the elements of an array, or none.
pub(crate) fn each(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}

impl Renderer<'_> {
    fn list<'v>(
        &self,
        values: impl Iterator<Item = &'v Value>,
        separator: &str,
        render: impl Fn(&'v Value) -> Option<String>,
    ) -> Option<String> {
        let all: Option<Vec<_>> = values.map(render).collect();
        Some(all?.join(separator))
    }

    pub(crate) fn ty(&self, ty: &Value) -> Option<String> {
        let (kind, of) = match ty {
            Value::String(_) => return Some("_".to_owned()),
            _ => ty.as_object()?.iter().next()?,
        };
        Some(match kind.as_str() {
            "resolved_path" => self.path(of)?,
            "generic" if of == "Self" => self.this.clone(),
            "generic" | "primitive" => match of.as_str()? {
                "never" => "!".to_owned(),
                name => name.to_owned(),
            },
            "tuple" => match of.as_array()?.as_slice() {
                [one] => format!("({},)", self.ty(one)?),
                all => format!("({})", self.list(all.iter(), ", ", |ty| self.ty(ty))?),
            },
            "slice" => format!("[{}]", self.ty(of)?),
            "array" => format!("[{}; {}]", self.ty(&of["type"])?, of["len"].as_str()?),
            "impl_trait" => format!("impl {}", self.bounds(of)?),
            "dyn_trait" => {
                let traits = self.list(each(&of["traits"]), " + ", |bound| {
                    self.path(&bound["trait"])
                })?;
                match text(&of["lifetime"]) {
                    Some(lifetime) => format!("(dyn {traits} + {lifetime})"),
                    None => format!("(dyn {traits})"),
                }
            }
            "borrowed_ref" => {
                let lifetime = text(&of["lifetime"]).unwrap_or_default();
                let mutable = if of["is_mutable"] == true { "mut " } else { "" };
                match self.ty(&of["type"])? {
                    several if several.starts_with("impl ") => {
                        format!("&{lifetime} {mutable}({several})")
                    }
                    one => format!("&{lifetime} {mutable}{one}"),
                }
            }
            "qualified_path" => {
                let this = self.ty(&of["self_type"])?;
                match self.path(&of["trait"]) {
                    Some(from) if of["self_type"].get("generic").is_none() => {
                        format!("<{this} as {from}>::{}", of["name"].as_str()?)
                    }
                    _ => format!("{this}::{}", of["name"].as_str()?),
                }
            }
            _ => return None,
        })
    }

    pub(crate) fn path(&self, path: &Value) -> Option<String> {
        let name = self.names.path(&path["id"])?;
        let args = &path["args"];
        if let Some(args) = args.get("parenthesized") {
            let inputs = self.list(each(&args["inputs"]), ", ", |ty| self.ty(ty))?;
            let output = match &args["output"] {
                Value::Null => String::new(),
                output => format!(" -> {}", self.ty(output)?),
            };
            return Some(format!("{name}({inputs}){output}"));
        }
        let args = &args["angle_bracketed"];
        let given = each(&args["args"]).map(|arg| match (arg.get("lifetime"), arg.get("type")) {
            (Some(lifetime), _) => text(lifetime),
            (_, Some(ty)) => self.ty(ty),
            _ => text(&arg["const"]["expr"]),
        });
        let constraints = each(&args["constraints"]).map(|constraint| {
            let (name, binding) = (constraint["name"].as_str()?, &constraint["binding"]);
            Some(match binding.get("equality") {
                Some(term) => format!("{name} = {}", self.ty(&term["type"])?),
                None => format!("{name}: {}", self.bounds(&binding["constraint"])?),
            })
        });
        let all: Option<Vec<_>> = given.chain(constraints).collect();
        Some(match all?.join(", ") {
            args if args.is_empty() => name,
            args => format!("{name}<{args}>"),
        })
    }

    pub(crate) fn bounds(&self, bounds: &Value) -> Option<String> {
        // The edition determines the captured lifetimes.
        let bounds = each(bounds).filter(|bound| bound.get("use").is_none());
        self.list(bounds, " + ", |bound| {
            let Some(of) = bound.get("trait_bound") else {
                return text(&bound["outlives"]);
            };
            let maybe = if of["modifier"] == "maybe" { "?" } else { "" };
            let all = self.params(&of["generic_params"])?.join(", ");
            let all = if all.is_empty() {
                all
            } else {
                format!("for<{all}> ")
            };
            Some(format!("{maybe}{all}{}", self.path(&of["trait"])?))
        })
    }

    /// Returns the parameters with their bounds, without those of `impl Trait`.
    pub(crate) fn params(&self, params: &Value) -> Option<Vec<String>> {
        let params = each(params).filter(|param| param["kind"]["type"]["is_synthetic"] != true);
        let params = params.map(|param| {
            let (name, kind) = (param["name"].as_str()?, &param["kind"]);
            if let Some(ty) = kind["const"].get("type") {
                return Some(format!("const {name}: {}", self.ty(ty)?));
            }
            let bounds = match kind.get("lifetime") {
                Some(of) => self.list(each(&of["outlives"]), " + ", text)?,
                None => self.bounds(&kind["type"]["bounds"])?,
            };
            Some(if bounds.is_empty() {
                name.to_owned()
            } else {
                format!("{name}: {bounds}")
            })
        });
        params.collect()
    }

    /// Renders the `where` clause, which is empty if there are no predicates.
    pub(crate) fn conditions(&self, generics: &Value) -> Option<String> {
        let conditions = self.list(each(&generics["where_predicates"]), ", ", |condition| {
            if let Some(of) = condition.get("lifetime_predicate") {
                let longer = self.list(each(&of["outlives"]), " + ", text)?;
                return Some(format!("{}: {longer}", of["lifetime"].as_str()?));
            }
            let of = condition.get("bound_predicate")?;
            Some(format!(
                "{}: {}",
                self.ty(&of["type"])?,
                self.bounds(&of["bounds"])?
            ))
        })?;
        Some(if conditions.is_empty() {
            conditions
        } else {
            format!(" where {conditions}")
        })
    }
}
