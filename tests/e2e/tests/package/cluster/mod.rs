//! What happens to a cluster in some years, typed from the manual on real Cassandra.

mod changes;
mod first_contact;
mod moving;
mod restore;
mod site;
mod space;
