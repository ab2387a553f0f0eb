//! Runs the handler of a page for the administrator of a session, and shows its outcome.
//!
//! A form names the page on which it stands. If it is refused, that page is made again with what
//! was typed. So no handler knows how its form looks.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{Method, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use tower_service::Service as _;

use super::outcome::{Failure, Success};
use super::{
    FORM_TOKEN, PAGE, PageUser, Refusal, Typed, check_origin, foreign_form, layout, own_path,
    see_other,
};
use crate::pages::PageState;
use crate::problem::Problem;

#[derive(Clone)]
struct Dispatcher {
    state: PageState,
    pages: Router,
}

/// Serves pages that need a session.
pub(in crate::pages) fn with_sessions(pages: Router<PageState>, state: &PageState) -> Router {
    let dispatcher = Dispatcher {
        state: state.clone(),
        pages: pages.with_state(state.clone()),
    };
    let pages = dispatcher.pages.clone();
    pages.route_layer(from_fn_with_state(dispatcher, dispatch))
}

async fn dispatch(State(dispatcher): State<Dispatcher>, request: Request, next: Next) -> Response {
    let (mut parts, body) = request.into_parts();
    let is_form = parts.method == Method::POST;
    if is_form && let Err(problem) = check_origin(&parts) {
        return layout::problem_without_session(&dispatcher.state.hostname, &problem);
    }
    let mut user = match PageUser::of(&parts, &dispatcher.state).await {
        Ok(user) => user,
        Err(elsewhere) => return elsewhere,
    };
    let mut typed = None;
    if is_form {
        match read_form(body, &parts.headers, &user).await {
            Ok(form) => {
                // A refusal shows this page, and all others are closed without a required factor.
                if !user.lacks_second_factor() {
                    own_path(form.text(PAGE)).clone_into(&mut user.here);
                }
                typed = Some(Arc::new(form));
            }
            Err(problem) => return layout::problem(&user, &problem).await,
        }
    }
    let action = parts.uri.path().to_owned();
    parts.extensions.insert(user.clone());
    parts.extensions.insert(typed.clone());
    let page = next.run(Request::from_parts(parts, Body::empty()));
    let (mut response, warning) = crate::with_cut_warning(page).await;
    if let (Some(Success::Next(_, sentence)), Some(warning)) =
        (response.extensions_mut().get_mut(), warning)
    {
        *sentence = format!("{sentence} The {warning}.");
    }
    match (response.extensions().get::<Failure>(), typed) {
        (Some(Failure(problem)), Some(typed)) => {
            let refusal = Refusal::new(action, typed, problem.clone());
            dispatcher.show_again(user, refusal).await
        }
        // The address of a form, loaded after that was refused.
        (None, None) if response.status() == StatusCode::METHOD_NOT_ALLOWED => {
            see_other(own_path(action.rsplit_once('/').unwrap_or_default().0))
        }
        _ => finish(&user, response).await,
    }
}

async fn read_form(
    body: Body,
    headers: &axum::http::HeaderMap,
    user: &PageUser,
) -> Result<Typed, Problem> {
    let typed = Typed::read(body, headers, &*user.state.clock).await?;
    if user.owns_form(typed.text(FORM_TOKEN)) {
        return Ok(typed);
    }
    Err(foreign_form())
}

impl Dispatcher {
    /// Shows the page of a refused form; only the problem if that page no longer exists.
    async fn show_again(mut self, mut user: PageUser, refusal: Refusal) -> Response {
        let refusal = Arc::new(refusal);
        user.refusal = Some(Arc::clone(&refusal));
        let request = Request::get(&user.here).extension(user.clone());
        if let Ok(request) = request.body(Body::empty()) {
            let Ok(mut response) = self.pages.call(request).await;
            if let Some(Success::Page(page)) = response.extensions_mut().remove() {
                return layout::page(&user, &page).await;
            }
        }
        layout::problem(&user, &refusal.problem).await
    }
}

async fn finish(user: &PageUser, mut response: Response) -> Response {
    let outcome = response.extensions_mut();
    match (outcome.remove(), outcome.remove()) {
        (Some(Success::Page(page)), _) => layout::page(user, &page).await,
        (Some(Success::Next(path, sentence)), _) => {
            user.set_notice(sentence);
            see_other(&path)
        }
        (None, Some(Failure(problem))) => layout::problem(user, &problem).await,
        // The path or the query cannot be read.
        (None, None) if response.status().is_client_error() => {
            let problem = Problem::new(StatusCode::NOT_FOUND, "there is no such page");
            layout::problem(user, &problem).await
        }
        // A download.
        (None, None) => response,
    }
}
