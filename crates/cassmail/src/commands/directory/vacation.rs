//! `account vacation`: shows, sets and ends the automatic reply of an account.

use std::io::{IsTerminal as _, Read as _, stdin};

use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::vacation::{self, VacationRequest};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;

use crate::cli::VacationArgs;
use crate::commands::api::call;
use crate::commands::output::{prefixed, print_json};

/// At most this much is read; the server has a lower limit, and names it.
const MAX_INPUT_SIZE: u64 = 32 * 1024;

/// Changes the reply if there is a text or an option for that, and prints it.
pub(super) async fn run(client: &Client, args: VacationArgs) -> Outcome {
    let address = args.address.as_str();
    if args.off {
        call(client, &vacation::REMOVE, [address], &()).await?;
    } else if let Some(request) = requested(client, &args).await? {
        call(client, &vacation::SET, [address], &Json(request)).await?;
    }
    let shown = call(client, &vacation::SHOW, [address], &()).await?;
    match &shown.text {
        _ if args.json => print_json(&shown),
        None => print::data(format!("{address} sends no vacation reply")),
        Some(text) => {
            let from = prefixed(" from ", shown.from.as_ref());
            let until = prefixed(" until ", shown.until.as_ref());
            print::data(format!("{address} replies{from}{until}:"));
            text.lines().for_each(print::data);
        }
    }
    Ok(())
}

/// A text makes a new reply; days alone change the present one. None without either.
async fn requested(client: &Client, args: &VacationArgs) -> Outcome<Option<VacationRequest>> {
    let (from, until) = (args.from.clone(), args.until.clone());
    if let Some(text) = read_text()? {
        return Ok(Some(VacationRequest { text, from, until }));
    }
    if from.is_none() && until.is_none() {
        return Ok(None);
    }
    let shown = call(client, &vacation::SHOW, [&args.address], &()).await?;
    let present = shown.typed;
    let missing = || Failure::usage("expected the text of the reply on standard input");
    Ok(Some(VacationRequest {
        text: present.text.ok_or_else(missing)?,
        from: from.or(present.from),
        until: until.or(present.until),
    }))
}

/// None if standard input is a terminal, or empty.
fn read_text() -> Outcome<Option<String>> {
    let mut bytes = Vec::new();
    if !stdin().is_terminal() {
        stdin()
            .take(MAX_INPUT_SIZE)
            .read_to_end(&mut bytes)
            .map_err(|error| Failure::usage(format!("read standard input: {error}")))?;
    }
    if bytes.len() as u64 == MAX_INPUT_SIZE {
        return Ok(Some(String::from_utf8_lossy(&bytes).into_owned()));
    }
    let not_utf8 = |_| Failure::usage("expected a text in UTF-8; save the file in that encoding");
    Ok(Some(String::from_utf8(bytes).map_err(not_utf8)?).filter(|text| !text.is_empty()))
}
