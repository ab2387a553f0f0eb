//! The commands of QUOTA (RFC 2087 4). The whole mailbox is one root, with an empty name
//! (RFC 2087 3).

use cassmail_mail::FolderName;

use crate::job::{Context, Next, ask};
use crate::question::{Answer, Question, QuotaResource, QuotaState};
use crate::response::Completion;

/// STORAGE is counted in units of this many bytes.
const STORAGE_UNIT: u64 = 1024;

/// RFC 2087 4.2, 5.1.
pub(super) fn get_quota(root: &[u8]) -> Next {
    let no_such_root = || Next::Done(Completion::no("NONEXISTENT", "no such quota"));
    if !root.is_empty() {
        return no_such_root();
    }

    ask_for_resources(move |resources, context| match resources {
        Some(resources) => write_quota(&resources, context),
        None => no_such_root(),
    })
}

/// RFC 2087 4.3, 5.2.
pub(super) fn get_quota_root(name: FolderName) -> Next {
    ask_for_resources(move |resources, context| {
        let output = context.output.text("* QUOTAROOT ").folder_name(&name);
        if let Some(resources) = resources {
            output.line(" \"\"");
            write_quota(&resources, context)
        } else {
            output.end_line();
            Next::ok("the mailbox has no quota")
        }
    })
}

pub(super) fn set_quota() -> Next {
    Next::Done(Completion::no(
        "NOPERM",
        "only an administrator can change a quota",
    ))
}

/// Continues with the list of the mailbox's limits; none if it has none.
fn ask_for_resources(
    then: impl FnOnce(Option<String>, &mut Context<'_>) -> Next + Send + 'static,
) -> Next {
    ask!(
        Question::Quota,
        |Answer::Quota(quota), context| match quota {
            Ok(quota) => then(resources(quota), context),
            Err(refusal) => Next::refused(refusal),
        }
    )
}

fn resources(quota: QuotaState) -> Option<String> {
    // The numbers of the grammar have 32 bits.
    let number = |value: u64| value.min(u32::MAX.into());
    let resource = |name, unit, QuotaResource { used, limit }| {
        let [used, limit] = [used, limit].map(|value| number(value.div_ceil(unit)));
        format!("{name} {used} {limit}")
    };

    let size = quota
        .size
        .map(|size| resource("STORAGE", STORAGE_UNIT, size));
    let messages = quota.messages.map(|count| resource("MESSAGE", 1, count));
    let resources: Vec<_> = size.into_iter().chain(messages).collect();
    (!resources.is_empty()).then(|| resources.join(" "))
}

fn write_quota(resources: &str, context: &mut Context<'_>) -> Next {
    context
        .output
        .line(format_args!("* QUOTA \"\" ({resources})"));
    Next::ok("quota sent")
}
