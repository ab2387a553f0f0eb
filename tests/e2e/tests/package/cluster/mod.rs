//! Setup and operation of a cluster, with the commands of the manual on real Cassandra.

mod cassandra_upgrade;
mod changes;
mod empty_nodes;
mod encryption;
mod failing_nodes;
mod first_contact;
mod folders;
mod growth;
mod james;
mod judge;
mod life;
mod moving;
mod notices;
mod restore;
mod sharing;
mod site;
mod space;
mod table_options;
mod two_machines;
