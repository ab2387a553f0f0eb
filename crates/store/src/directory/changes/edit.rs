//! The new value of one setting, as an edit of the JSON of its record.
//!
//! An edit describes itself, so back-ends need no list of settings, and can apply the edits of
//! later versions. The store on Cassandra keeps edits in this form.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::ErrorKind;
use crate::directory::record::encode;

/// The new value of a setting, or of one member of a set. A path has the names of nested fields,
/// with dots between them. A null value removes the field or member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Edit {
    /// Sets fields that are valid only together; usually a single field.
    Fields {
        /// The name of the setting.
        name: String,
        /// The values by their paths.
        values: BTreeMap<String, Value>,
    },
    /// Adds, replaces or removes a member of a list. A list that is null stays so.
    Member {
        /// The path of the list.
        list: String,
        /// The field that identifies a member; empty if members are strings.
        id_field: String,
        /// The member's value of that field.
        id: String,
        /// The whole member.
        value: Value,
    },
}

impl Edit {
    /// Sets one field.
    pub fn field(path: &str, value: Value) -> Self {
        Self::Fields {
            name: path.to_owned(),
            values: [(path.to_owned(), value)].into(),
        }
    }

    /// Identifies the setting or member. Of all edits with one key, only one is kept.
    pub fn key(&self) -> String {
        match self {
            Self::Fields { name, .. } => name.clone(),
            Self::Member { list, id, .. } => format!("{list}/{id}"),
        }
    }

    /// An edit that does nothing, and takes the place of all earlier ones with this key.
    pub(super) fn cancelled(&self) -> Self {
        Self::Fields {
            name: self.key(),
            values: BTreeMap::new(),
        }
    }

    /// Whether this edit removes a member.
    pub fn is_removal(&self) -> bool {
        matches!(self, Self::Member { value, .. } if value.is_null())
    }

    /// Whether two rows agree in all fields and lists that these edits name.
    pub(super) fn have_same_basis(edits: &[Self], left: &[u8], right: &[u8]) -> bool {
        let left: Value = serde_json::from_slice(left).unwrap_or_default();
        let right: Value = serde_json::from_slice(right).unwrap_or_default();

        let paths = edits.iter().flat_map(|edit| match edit {
            Self::Fields { values, .. } => values.keys().collect(),
            Self::Member { list, .. } => vec![list],
        });
        paths.collect::<BTreeSet<_>>().into_iter().all(|path| {
            let pointer = format!("/{}", path.replace('.', "/"));
            left.pointer(&pointer) == right.pointer(&pointer)
        })
    }

    /// Applies edits to a row. All other fields stay, even those that this version does not know.
    ///
    /// # Errors
    /// `Corrupt` if the row has another structure than the edits expect.
    pub fn apply_all(row: &[u8], edits: &[Self]) -> Result<Vec<u8>, ErrorKind> {
        let mut record = match row {
            [] => Map::new(),
            row => serde_json::from_slice(row).map_err(|_| ErrorKind::Corrupt)?,
        };

        let have_same_list = |edit: &Self, next: &Self| {
            matches!((edit, next), (Self::Member { list, .. }, Self::Member { list: other, .. })
                if list == other)
        };
        for run in edits.chunk_by(have_same_list) {
            match &run[0] {
                Self::Fields { values, .. } => set_fields(&mut record, values)?,
                Self::Member { list, id_field, .. } => {
                    let (parent, name) = parent_of(&mut record, list)?;
                    let list = parent.entry(name).or_insert(Value::Array(Vec::new()));
                    if let Value::Array(members) = list {
                        *members = with_members(std::mem::take(members), id_field, run);
                    }
                }
            }
        }

        Ok(encode(&record))
    }
}

type Object = Map<String, Value>;

/// The object that has the last field of a path, and the name of that field.
fn parent_of<'a>(
    object: &'a mut Object,
    path: &'a str,
) -> Result<(&'a mut Object, &'a str), ErrorKind> {
    /// Far more levels than any record has; a damaged path must not overflow the stack.
    const MAX_DEPTH: usize = 16;

    let mut names = path.splitn(MAX_DEPTH, '.');
    let mut parent = object;
    let mut last = names.next().unwrap_or_default();
    for name in names {
        let inner = parent.entry(last).or_insert(Value::Object(Map::new()));
        parent = inner.as_object_mut().ok_or(ErrorKind::Corrupt)?;
        last = name;
    }
    Ok((parent, last))
}

fn set_fields(record: &mut Object, values: &BTreeMap<String, Value>) -> Result<(), ErrorKind> {
    for (path, value) in values {
        let (parent, name) = parent_of(record, path)?;
        match value {
            Value::Null => parent.remove(name),
            value => parent.insert(name.to_owned(), value.clone()),
        };
    }
    Ok(())
}

/// The ID of a member.
pub(super) fn id_of(member: &Value, id_field: &str) -> String {
    let id = member.get(id_field).unwrap_or(member);
    id.as_str().unwrap_or_default().to_owned()
}

/// Applies edits to a list. An existing member keeps its position; a new member is appended.
fn with_members(before: Vec<Value>, id_field: &str, edits: &[Edit]) -> Vec<Value> {
    let before = before
        .into_iter()
        .map(|member| (id_of(&member, id_field), member));
    let edited = edits.iter().filter_map(|edit| match edit {
        Edit::Member { id, value, .. } => Some((id.clone(), value.clone())),
        Edit::Fields { .. } => None,
    });

    let mut members: Vec<Value> = Vec::new();
    let mut positions: HashMap<String, usize> = HashMap::new();
    for (id, value) in before.chain(edited) {
        if let Some(&position) = positions
            .get(&id)
            .filter(|&&position| !members[position].is_null())
        {
            members[position] = value;
        } else {
            positions.insert(id, members.len());
            members.push(value);
        }
    }

    members.retain(|member| !member.is_null());
    members
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn applied(record: &Value, edits: Value) -> Value {
        let edits: Vec<Edit> = serde_json::from_value(edits).unwrap();
        serde_json::from_slice(&Edit::apply_all(&encode(record), &edits).unwrap()).unwrap()
    }

    /// Also pins the JSON form of edits, which clusters have stored.
    #[test]
    fn fields_are_set_and_removed_and_unknown_ones_stay() {
        let record = json!({ "a": 1, "later": 2, "quota": { "octets": 3, "later": 4 } });
        let values = json!({ "a": null, "quota.octets": 5, "new.inner": true });

        assert_eq!(
            applied(
                &record,
                json!([{ "fields": { "name": "x", "values": values } }])
            ),
            json!({ "later": 2, "quota": { "octets": 5, "later": 4 }, "new": { "inner": true } })
        );
    }

    #[test]
    fn a_member_keeps_its_place_unless_it_was_removed() {
        let edit = |id: &str, value: Option<&str>| {
            let member = json!({ "list": "l", "id_field": "", "id": id, "value": value });
            json!({ "member": member })
        };
        let edits = [("a", None), ("a", Some("a")), ("b", Some("b")), ("c", None)];
        let edits = json!(edits.map(|(id, value)| edit(id, value)));

        for (before, after) in [
            (
                json!({ "l": ["a", "b", "c", "d", "c"] }),
                json!(["b", "d", "a"]),
            ),
            (json!({}), json!(["a", "b"])),
            (json!({ "l": null }), Value::Null),
        ] {
            assert_eq!(applied(&before, edits.clone())["l"], after);
        }
    }
}
