//! The web pages, used through a small browser. Effects are read through the API.

mod accounts;
mod administrators;
mod aliases;
mod browser;
mod crawl;
mod daily_jobs;
mod domains;
mod fixtures;
mod folders;
mod foreign_texts;
mod form;
mod guards;
mod html;
mod imports;
mod incoming;
mod limits;
mod lists;
mod mail;
mod many_accounts;
mod notices;
mod own_login;
mod queue;
mod second_steps;
mod sessions;
mod sizes;
mod successors;
mod system;
mod trash;
mod users;
mod wrong_fields;

pub(crate) use fixtures::{PASSWORD, with_accounts};
