//! Generates valid random protos.

use fastrand::Rng;

use super::pick;

/// Scalar and enum types, each with a default value.
const SCALARS: &[(&str, &str)] = &[
    ("int32", "-2147483648"),
    ("sint64", "-9223372036854775808"),
    ("fixed64", "0xffffffffffffffff"),
    ("bool", "true"),
    ("float", "-inf"),
    ("double", "-1e-30"),
    ("double", "nan"),
    ("string", r#""Tromsø \"\\\n""#),
    ("bytes", r#""\0\xff\"'""#),
    ("bytes", "''"),
    ("Role", "ROLE_BACKUP"),
    ("Role", "ROLE_SELF"),
    ("M0.Inner", "INNER_2"),
];

/// Messages that cannot be part of a cycle, so that a field may require them.
const LEAVES: &[&str] = &[
    "Id",
    ".base.Id",
    "google.protobuf.Any",
    "google.protobuf.BytesValue",
    "google.protobuf.DoubleValue",
    "google.protobuf.Empty",
    "google.protobuf.Timestamp",
];

const MESSAGES: &[&str] = &["M0", "M1", "M2", "M1.Nested", ".base.M0", ".base.M2"];

/// Valid methods: the prefix of the request type, that of the reply type, and the options.
const METHODS: &[(&str, &str, &[&str])] = &[
    ("", "", &[]),
    ("stream", "", &[]),
    ("stream", "stream", &[]),
    ("", "", &["unicast"]),
    ("stream", "", &["multicast", "per_node_arg"]),
    ("", "", &["qc", "qf_with_req"]),
    (
        "",
        "",
        &["qc_future", "custom_return_type", "qf_with_progress"],
    ),
    ("", "stream", &["quorumcall"]),
    ("", "", &["async", "per_node_arg"]),
    ("", "stream", &["correctable", "custom_return_type"]),
];

/// Returns `base.proto`, which declares only types.
pub(super) fn base(random: &mut Rng) -> String {
    Writer::new(random).types("base")
}

/// Returns `app.proto`, which imports `base.proto` and has a service.
pub(super) fn app(random: &mut Rng) -> String {
    let mut writer = Writer::new(random);
    writer.types("app.v1") + "import 'base.proto';\nimport 'gorums.proto';\n" + &writer.service()
}

#[derive(Clone, Copy, PartialEq)]
enum Syntax {
    Proto2,
    Proto3,
    Edition,
}

#[derive(Clone, Copy, PartialEq)]
enum Shape {
    Implicit,
    Optional,
    Required,
    Repeated,
    Map,
    Variant,
}

struct Writer<'a> {
    random: &'a mut Rng,
    syntax: Syntax,
}

impl<'a> Writer<'a> {
    fn new(random: &'a mut Rng) -> Self {
        let syntax = [Syntax::Proto2, Syntax::Proto3, Syntax::Edition][random.usize(..3)];
        Self { random, syntax }
    }

    fn rarely(&mut self, text: &'static str) -> &'static str {
        if self.random.u8(..6) == 0 { text } else { "" }
    }

    fn deprecated(&mut self) -> &'static str {
        self.rarely("option deprecated = true;")
    }

    fn message_type(&mut self) -> &'static str {
        let types = if self.random.bool() { LEAVES } else { MESSAGES };
        pick(self.random, types)
    }

    fn types(&mut self, package: &str) -> String {
        let mut text = match self.syntax {
            Syntax::Proto2 => "syntax = 'proto2';\n".to_owned(),
            Syntax::Proto3 => "syntax = 'proto3';\n".to_owned(),
            Syntax::Edition => [
                "edition = '2023';\n",
                self.rarely("option features.enum_type = CLOSED;\n"),
                self.rarely("option features.message_encoding = DELIMITED;\n"),
                self.rarely("option features.repeated_field_encoding = EXPANDED;\n"),
                self.rarely("option features.utf8_validation = NONE;\n"),
            ]
            .concat(),
        };
        text += &format!("package {package};\n");
        for name in ["any", "empty", "timestamp", "wrappers"] {
            text += &format!("import 'google/protobuf/{name}.proto';\n");
        }
        text += &format!("message Id {{ {} }}\n", self.deprecated());
        text += &format!(
            "enum Role {{ option allow_alias = true; {}\n",
            self.deprecated()
        );
        for value in ["NONE = 0", "FOLLOWER = 1", "BACKUP = 1", "SELF = -1"] {
            text += &format!("ROLE_{value} {};\n", self.rarely("[deprecated = true]"));
        }
        text += "}\n";
        let inner = format!(
            "enum Inner {{ {} INNER_1 = 0; INNER_2 = 1; }}\n",
            self.deprecated()
        );
        let nested = self.message("Nested", "");
        text + &self.message("M0", &inner) + &self.message("M1", &nested) + &self.message("M2", "")
    }

    fn message(&mut self, name: &str, nested: &str) -> String {
        use Shape::*;

        let mut text = format!(
            "// A [comment].\nmessage {name} {{ {}\n{nested}",
            self.deprecated()
        );
        for number in 1..self.random.u8(1..=5) {
            let shape = [Implicit, Optional, Required, Repeated, Map][self.random.usize(..5)];
            text += &self.field(shape, number);
        }
        if self.random.bool() {
            text += &format!(
                "oneof choice {{\n{}{}}}\n",
                self.field(Variant, 5),
                self.field(Variant, 6)
            );
        }
        text + "}\n"
    }

    fn field(&mut self, shape: Shape, number: u8) -> String {
        let label = match (shape, self.syntax) {
            (Shape::Repeated, _) => "repeated",
            (Shape::Map | Shape::Variant, _)
            | (_, Syntax::Edition)
            | (Shape::Implicit, Syntax::Proto3) => "",
            (Shape::Required, Syntax::Proto2) => "required",
            _ => "optional",
        };
        if self.syntax == Syntax::Proto2 && shape != Shape::Map && self.random.u8(..6) == 0 {
            let inner = self.field(Shape::Optional, number + 10);
            return format!("{label} group F{number} = {number} {{ {inner} }}\n");
        }
        let mut options = vec![
            self.rarely("deprecated = true").to_owned(),
            self.rarely("debug_redact = true").to_owned(),
        ];
        if (shape, self.syntax) == (Shape::Required, Syntax::Edition) {
            options.push("features.field_presence = LEGACY_REQUIRED".to_owned());
        }
        let mut field_type = self.field_type(shape, &mut options).to_owned();
        if shape == Shape::Map {
            let key = pick(self.random, &["string", "bool", "sint64"]);
            field_type = format!("map<{key}, {field_type}>");
        }
        options.retain(|option| !option.is_empty());
        let options = format!("[{}]", options.join(", ")).replace("[]", "");
        format!("{label} {field_type} f{number} = {number} {options};\n")
    }

    /// Picks a field's type, and adds options that suit it.
    fn field_type(&mut self, shape: Shape, options: &mut Vec<String>) -> &'static str {
        if self.random.bool() {
            return if shape == Shape::Required {
                pick(self.random, LEAVES)
            } else {
                self.message_type()
            };
        }
        let (scalar, default) = SCALARS[self.random.usize(..SCALARS.len())];
        let is_enum = scalar.starts_with(char::is_uppercase);
        match (shape, self.syntax) {
            (Shape::Implicit, Syntax::Edition) if !is_enum => {
                options.push("features.field_presence = IMPLICIT".to_owned())
            }
            (Shape::Implicit | Shape::Repeated | Shape::Map, _) | (_, Syntax::Proto3) => {}
            _ => options.push(format!("default = {default}")),
        }
        scalar
    }

    fn service(&mut self) -> String {
        let mut text = format!("service Store {{ {}\n", self.deprecated());
        for index in 0..self.random.usize(..4) {
            let (requests, replies, options) = METHODS[self.random.usize(..METHODS.len())];
            let (request, reply) = (self.message_type(), self.message_type());
            text +=
                &format!("rpc Call{index}({requests} {request}) returns ({replies} {reply}) {{\n");
            for option in options {
                let value = match *option {
                    "custom_return_type" if self.random.bool() => "'Self::Decision'".to_owned(),
                    "custom_return_type" => format!("'{}'", self.message_type()),
                    _ => "true".to_owned(),
                };
                text += &format!("option (gorums.{option}) = {value};\n");
            }
            text += &format!("{} }}\n", self.deprecated());
        }
        text + "}\n"
    }
}
