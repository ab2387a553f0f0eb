//! Runs the binary: tests its output, its messages and its exit codes.

mod administration;
mod clocks;
mod config;
mod config_files;
mod copy;
mod daily_jobs;
mod directory;
mod end;
mod first_login;
mod handover;
mod import;
mod import_aliases;
mod mailbox;
mod moving;
mod old_names;
mod old_server;
mod passwords;
mod queue;
mod relay;
mod run;
mod sendmail;
mod serve;
mod start;
mod store;
mod trace;
mod usage;
