//! The values of a statement, encoded as the driver sends them.

use bytes::Bytes;
use cassmail_store_cassandra::connection::Value;
use scylla::frame::response::result::{ColumnType, NativeType};
use scylla::serialize::value::SerializeValue;
use scylla::serialize::writers::CellWriter;
use scylla::value::{CqlValue, MaybeUnset};

use super::error::Refusal;

/// A place for a value in a statement.
pub(super) struct Term {
    pub(super) source: Source,
    pub(super) kind: ColumnType<'static>,
}

pub(super) enum Source {
    /// The question mark with this index.
    Marker(usize),
    Literal(CqlValue),
}

impl Term {
    /// The encoded value; `None` if it is unset. Panics if the driver would refuse its type.
    pub(super) fn bind(&self, values: &[Value]) -> Option<Bytes> {
        /// The driver writes the length before a value.
        const LENGTH_PREFIX_SIZE: usize = 4;
        let value = match &self.source {
            Source::Literal(value) => value,
            Source::Marker(index) => match &values[*index] {
                MaybeUnset::Set(value) => value,
                MaybeUnset::Unset => return None,
            },
        };
        let mut encoded = Vec::new();
        if let Err(error) = value.serialize(&self.kind, CellWriter::new(&mut encoded)) {
            panic!("a bound value has the wrong type: {error}");
        }
        Some(Bytes::from(encoded).slice(LENGTH_PREFIX_SIZE..))
    }

    /// The value of a key column, which has to be set and valid.
    pub(super) fn bind_key(&self, values: &[Value]) -> Result<Bytes, Refusal> {
        let value = self.bind(values).ok_or(Refusal::Invalid("unset key"))?;
        if self.kind == ColumnType::Native(NativeType::Timeuuid) && value[6] >> 4 != 1 {
            return Err(Refusal::Invalid("a timeuuid of another version than 1"));
        }
        if value.len() > usize::from(u16::MAX) {
            return Err(Refusal::Invalid("key longer than 65535 bytes"));
        }
        Ok(value)
    }

    /// The value of an `int` or `bigint`.
    pub(super) fn bind_number(&self, values: &[Value]) -> Option<i64> {
        let mut encoded = self.bind(values)?;
        let length = encoded.len();
        Some(bytes::Buf::get_int(&mut encoded, length))
    }
}

/// The values of several key columns.
pub(super) fn bind_keys(terms: &[Term], values: &[Value]) -> Result<Vec<Bytes>, Refusal> {
    terms.iter().map(|term| term.bind_key(values)).collect()
}
