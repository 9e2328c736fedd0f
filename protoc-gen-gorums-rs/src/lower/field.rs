//! Lowers one field.

use prost_types::FieldDescriptorProto;
use prost_types::field_descriptor_proto::{Label, Type};

use super::features::{Features, Presence};

/// Expresses a field's features as the label, type and options that prost-build understands.
pub(super) fn lower(field: &mut FieldDescriptorProto, features: Features, is_map: bool) {
    if is_map {
        return;
    }

    if features.delimited && field.r#type() == Type::Message {
        field.set_type(Type::Group);
    }

    if field.label() == Label::Repeated {
        if !features.packed {
            let options = field.options.get_or_insert_default();
            options.packed.get_or_insert(false);
        }
    } else if field.oneof_index.is_none() {
        match (features.presence, field.r#type()) {
            (Presence::LegacyRequired, _) => field.set_label(Label::Required),
            // prost-build makes messages optional by itself, but not groups.
            (_, Type::Message) => {}
            (Presence::Explicit, _) | (_, Type::Group) => field.proto3_optional = Some(true),
            (Presence::Implicit, _) => {}
        }
    }
}

/// Normalizes a floating-point default, because protoc and protox format it differently.
pub(super) fn normalize_default(field: &mut FieldDescriptorProto) {
    let field_type = field.r#type();
    let Some(text) = &mut field.default_value else {
        return;
    };

    let normal = match field_type {
        Type::Float => text.parse::<f32>().map(|value| format!("{value:?}")),
        Type::Double => text.parse::<f64>().map(|value| format!("{value:?}")),
        _ => return,
    };
    // prost-derive reports invalid numbers.
    if let Ok(normal) = normal {
        *text = normal.replace("NaN", "nan");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_of_a_oneof_stay_in_it() {
        let mut field = FieldDescriptorProto {
            r#type: Some(Type::Int32.into()),
            oneof_index: Some(0),
            ..Default::default()
        };
        let required = Features {
            presence: Presence::LegacyRequired,
            ..Features::EDITIONS
        };
        lower(&mut field, required, false);
        assert_eq!(field.label(), Label::Optional);
        assert!(!field.proto3_optional());
    }

    #[test]
    fn float_defaults_are_normalized() {
        for (field_type, compilers, normal) in [
            (
                Type::Double,
                ["-1e+30", "-1000000000000000000000000000000"],
                "-1e30",
            ),
            (Type::Double, ["1", "1.0"], "1.0"),
            (Type::Float, ["16777216", "16777217"], "16777216.0"),
            (Type::Float, ["inf", "1e39"], "inf"),
            (Type::Float, ["-inf", "-1e39"], "-inf"),
            (Type::Double, ["nan", "-nan"], "nan"),
            (Type::Float, ["-0", "-0.0"], "-0.0"),
            (Type::Int32, ["1", "1"], "1"),
        ] {
            for text in compilers {
                let mut field = FieldDescriptorProto {
                    r#type: Some(field_type.into()),
                    default_value: Some(text.to_owned()),
                    ..Default::default()
                };
                normalize_default(&mut field);
                assert_eq!(field.default_value(), normal, "{text}");
            }
        }
    }
}
