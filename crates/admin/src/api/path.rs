//! What the variables of a path name.

use std::fmt::Display;
use std::net::IpAddr;
use std::str::FromStr;

use axum::extract::RawPathParams;
use cassmail_mail::{Address, Domain, EntryId, MessageId, Uidl};
use cassmail_store::directory::{AdminName, TokenId};

use super::field;
use crate::problem::Problem;

/// All variables of a path: none, one, or one and a part of it.
pub trait PathVariables: Sized + Send + 'static {
    /// Their texts, in the order of the path, as clients have them.
    type Texts<'a>: IntoIterator<Item = &'a str> + Send;

    /// Their number.
    const COUNT: usize;

    /// Reads them.
    fn read(values: &PathValues) -> Result<Self, Problem>;

    /// The domain that they are about; none if it cannot be read.
    fn domain(_: &PathValues) -> Option<Domain> {
        None
    }
}

/// A type that one variable can have.
pub trait PathVariable: FromStr<Err: Display> + Send + 'static {
    /// The domain that it is about.
    fn domain(&self) -> Option<Domain> {
        None
    }
}

/// The variables of a path, each with its name and its text.
#[derive(Debug, Clone)]
pub struct PathValues(Vec<(String, String)>);

impl PathValues {
    /// Puts the texts into a path with variables.
    pub(crate) fn fill(&self, path: &str) -> String {
        let pairs = self.0.iter();
        pairs.fold(path.to_owned(), |path, (name, text)| {
            path.replace(&format!("{{{name}}}"), text)
        })
    }

    fn get<T: PathVariable>(&self, place: usize) -> Result<T, Problem> {
        // An endpoint is only compiled if the number of variables fits.
        let none = (String::new(), String::new());
        let (name, text) = self.0.get(place).unwrap_or(&none);
        field(name, text)
    }
}

impl From<&RawPathParams> for PathValues {
    fn from(values: &RawPathParams) -> Self {
        let owned = |(name, text): (&str, &str)| (name.to_owned(), text.to_owned());
        Self(values.iter().map(owned).collect())
    }
}

impl PathVariables for () {
    type Texts<'a> = [&'a str; 0];

    const COUNT: usize = 0;

    fn read(_: &PathValues) -> Result<Self, Problem> {
        Ok(())
    }
}

impl<T: PathVariable> PathVariables for T {
    type Texts<'a> = [&'a str; 1];

    const COUNT: usize = 1;

    fn read(values: &PathValues) -> Result<Self, Problem> {
        values.get(0)
    }

    fn domain(values: &PathValues) -> Option<Domain> {
        PathVariable::domain(&values.get::<T>(0).ok()?)
    }
}

impl<T: PathVariable, Part: PathVariable> PathVariables for (T, Part) {
    type Texts<'a> = [&'a str; 2];

    const COUNT: usize = 2;

    fn read(values: &PathValues) -> Result<Self, Problem> {
        Ok((values.get(0)?, values.get(1)?))
    }

    fn domain(values: &PathValues) -> Option<Domain> {
        <T as PathVariables>::domain(values)
    }
}

impl PathVariable for Address {
    fn domain(&self) -> Option<Domain> {
        Some(self.domain().clone())
    }
}

impl PathVariable for Domain {
    fn domain(&self) -> Option<Domain> {
        Some(self.clone())
    }
}

impl PathVariable for AdminName {}

impl PathVariable for IpAddr {}

impl PathVariable for MessageId {}

impl PathVariable for EntryId {}

impl PathVariable for Uidl {}

impl PathVariable for TokenId {}

/// A name that its handler looks up.
impl PathVariable for String {}
