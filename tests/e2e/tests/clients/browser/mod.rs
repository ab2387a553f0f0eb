//! The pages of administrators and of users in real browsers, over TLS.
//!
//! [`site`] is a server with its surroundings and a browser, [`content`] fills it, [`crawl`] finds
//! its pages, and [`checks`] has what holds for each of them. The ignored tests take long together,
//! and run in `cargo xtask ci browsers`.

mod checks;
mod content;
mod crawl;
mod driver;
mod next_server;
mod pictures;
mod site;

mod attention;
mod cluster;
mod daily_jobs;
mod every_page;
mod firefox;
mod forms;
mod keyboard;
mod main_pages;
mod many_accounts;
mod roles;
mod roundcube;
mod second_factor;
mod users_page;
mod without_script;
