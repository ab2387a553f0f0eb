//! Makes the enums of responses extensible in the OpenAPI description, since later versions add
//! values. A client that was generated from a closed `enum` fails at the first new value.

use std::collections::BTreeSet;

use serde_json::Value;

/// Makes the enums extensible in all schemas that no request uses.
pub(super) fn open_lists(description: &mut Value) {
    let mut request_schemas = BTreeSet::new();
    for call in children(&description["paths"]).flat_map(children) {
        for part in ["requestBody", "parameters"] {
            add_references(description, &call[part], &mut request_schemas);
        }
    }

    let schemas = description["components"]["schemas"].as_object_mut();
    for (name, schema) in schemas.into_iter().flatten() {
        if !request_schemas.contains(name) {
            open(schema);
        }
    }
}

fn children(value: &Value) -> impl Iterator<Item = &Value> {
    let fields = value
        .as_object()
        .into_iter()
        .flat_map(|fields| fields.values());
    fields.chain(value.as_array().into_iter().flatten())
}

/// Adds the names of all schemas to which `part` refers, directly or through other schemas.
fn add_references(description: &Value, part: &Value, names: &mut BTreeSet<String>) {
    if let Some((_, name)) = part["$ref"].as_str().and_then(|path| path.rsplit_once('/'))
        && names.insert(name.to_owned())
    {
        add_references(
            description,
            &description["components"]["schemas"][name],
            names,
        );
    }

    for child in children(part) {
        add_references(description, child, names);
    }
}

/// Replaces each `enum` in a schema with `x-extensible-enum`, and describes its known values.
fn open(schema: &mut Value) {
    // An enum with a single value is the tag of a variant, and stays closed.
    let words: Vec<_> = children(&schema["enum"])
        .filter_map(Value::as_str)
        .collect();
    let text = schema["description"].as_str().unwrap_or_default();
    let text = (words.len() > 1).then(|| format!("{text} Known values: {}.", words.join(", ")));

    match schema {
        Value::Object(fields) => {
            if let Some(text) = text
                && let Some(words) = fields.remove("enum")
            {
                fields.insert("description".to_owned(), text.trim_start().into());
                fields.insert("x-extensible-enum".to_owned(), words);
            }
            fields.values_mut().for_each(open);
        }
        Value::Array(items) => items.iter_mut().for_each(open),
        _ => {}
    }
}
