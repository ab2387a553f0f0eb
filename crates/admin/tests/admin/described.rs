//! Compares the responses of the API with its description, from which clients are generated.

use std::sync::LazyLock;

use axum::http::Method;
use serde_json::{Map, Value, json};

use crate::test_api::ApiAnswer;

static DESCRIPTION: LazyLock<Value> = LazyLock::new(cassmail_admin::description);

/// Panics if a response of a described operation is not in its description.
pub(crate) fn check(method: &Method, path: &str, answer: &ApiAnswer) {
    let Some(operation) = operation(method, path) else {
        return;
    };
    let status = answer.status.as_u16();
    if status == 304 {
        return;
    }
    let responses = &operation["responses"];
    let own = &responses[status.to_string()];
    let response = if own.is_null() {
        &responses["default"]
    } else {
        own
    };
    let contents = response["content"].as_object();
    let Some(contents) = contents else {
        assert_eq!(answer.text, "", "{method} {path}: nothing is described");
        return;
    };
    let content = contents.get(&answer.kind);
    let content = content.unwrap_or_else(|| panic!("{method} {path}: not described: {answer:?}"));
    if answer.kind.ends_with("json")
        && let Err(why) = fits(&content["schema"], &answer.json(), "")
    {
        panic!("{method} {path}: {why}: {}", answer.text);
    }
}

/// The operation that a request calls; paths without variables come first.
fn operation(method: &Method, path: &str) -> Option<&'static Value> {
    let method = method.as_str().to_ascii_lowercase();
    let paths = DESCRIPTION["paths"].as_object()?;
    let mut called = paths.iter().filter(|(template, methods)| {
        let (own, wanted) = (path.split('/'), template.split('/'));
        own.clone().count() == wanted.clone().count()
            && own
                .zip(wanted)
                .all(|(own, part)| part.starts_with('{') || own == part)
            && !methods[&method].is_null()
    });
    called.next().map(|(_, methods)| &methods[&method])
}

type SchemaResult = Result<(), String>;

/// The part of JSON Schema that the description uses; another keyword is a mistake here.
fn fits(schema: &Value, value: &Value, at: &str) -> SchemaResult {
    let Some(keywords) = schema.as_object() else {
        return Err(format!("{at}: {schema} is no schema"));
    };
    for (keyword, said) in keywords {
        let is_so = match keyword.as_str() {
            "$ref" => {
                let pointer = said.as_str().unwrap_or_default().trim_start_matches('#');
                let referred = DESCRIPTION.pointer(pointer);
                fits(referred.unwrap_or(&Value::Null), value, at)?;
                true
            }
            "type" => match said.as_array() {
                Some(types) => types.iter().any(|one| is_of_type(one, value)),
                None => is_of_type(said, value),
            },
            "enum" | "x-extensible-enum" => said.as_array().is_some_and(|all| all.contains(value)),
            "minimum" => value.is_null() || value.as_f64() >= said.as_f64(),
            "allOf" => {
                let mut whole = json!({ "type": "object", "properties": {}, "required": [] });
                add_fields(&mut whole, schema);
                fits(&whole, value, at)?;
                true
            }
            "oneOf" => {
                let all = said.as_array().into_iter().flatten();
                all.filter(|one| fits(one, value, at).is_ok()).count() == 1
            }
            "items" => {
                for one in value.as_array().into_iter().flatten() {
                    fits(said, one, &format!("{at}[]"))?;
                }
                true
            }
            "properties" => {
                properties_fit(keywords, value, at)?;
                true
            }
            "additionalProperties" if keywords.get("properties").is_none() => {
                for one in value.as_object().into_iter().flat_map(Map::values) {
                    fits(said, one, &format!("{at}.*"))?;
                }
                true
            }
            "required" | "additionalProperties" | "propertyNames" | "description" | "format" => {
                true
            }
            _ => return Err(format!("{at}: {keyword} is not known to this test")),
        };
        if !is_so {
            return Err(format!("{at}: {value} does not fit {keyword} {said}"));
        }
    }
    Ok(())
}

/// Adds the fields of an object, which may consist of several, to another one.
fn add_fields(whole: &mut Value, part: &Value) {
    if let Some(reference) = part["$ref"].as_str() {
        let referred = DESCRIPTION.pointer(reference.trim_start_matches('#'));
        add_fields(whole, referred.unwrap());
    }
    for part in part["allOf"].as_array().into_iter().flatten() {
        add_fields(whole, part);
    }
    for (name, field) in part["properties"].as_object().into_iter().flatten() {
        whole["properties"][name] = field.clone();
    }
    let required = part["required"].as_array().into_iter().flatten().cloned();
    whole["required"].as_array_mut().unwrap().extend(required);
}

fn properties_fit(schema: &Map<String, Value>, value: &Value, at: &str) -> SchemaResult {
    let Some(fields) = value.as_object() else {
        return Ok(());
    };
    let (properties, required) = (&schema["properties"], schema.get("required"));
    let required = required.and_then(Value::as_array).into_iter().flatten();
    for name in required.filter_map(Value::as_str) {
        if !fields.contains_key(name) {
            return Err(format!("{at}.{name} is missing"));
        }
    }
    for (name, field) in fields {
        // A generated client would not have this field.
        let Some(described) = properties.get(name) else {
            return Err(format!("{at}.{name} is not described"));
        };
        fits(described, field, &format!("{at}.{name}"))?;
    }
    Ok(())
}

fn is_of_type(name: &Value, value: &Value) -> bool {
    match name.as_str().unwrap_or_default() {
        "null" => value.is_null(),
        "boolean" => value.is_boolean(),
        "integer" => value.is_u64() || value.is_i64(),
        "number" => value.is_number(),
        "string" => value.is_string(),
        "array" => value.is_array(),
        "object" => value.is_object(),
        _ => false,
    }
}

#[test]
fn answers_that_differ_from_the_description_are_detected() {
    let account = json!({ "$ref": "#/components/schemas/Account" });
    let right = json!({
        "address": "a@b.example", "state": "enabled", "retention_mode": "off",
        "limits": { "octets": 5 }, "fullness": "ample"
    });
    assert_eq!(fits(&account, &right, ""), Ok(()));
    for (field, wrong) in [
        ("state", json!("asleep")),
        ("address", json!(7)),
        ("limits", json!({ "octets": -5 })),
        ("colour", json!("red")),
    ] {
        let mut differs = right.clone();
        differs[field] = wrong;
        assert!(fits(&account, &differs, "").is_err(), "{field}");
    }
    assert!(fits(&account, &json!({ "address": "a@b.example" }), "").is_err());
}
