//! Setup and operation of a cluster, with the commands of the manual on real Cassandra.

mod changes;
mod first_contact;
mod moving;
mod restore;
mod site;
mod space;
