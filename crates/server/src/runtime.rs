//! The threads and the allocator of the process.

use tokio::runtime::{Builder, Runtime};

use crate::exit::{Failure, Outcome};

/// Returns memory to the system when connections end. The allocator of the C library keeps the
/// memory of thousands of connections, since something small always lives above it: see ADR 22.
///
/// An allocator's entry points are compiled in the crate that declares it, so that crate has to be
/// optimized.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// The runtime for sessions, with a worker thread for every second processor: the store, the log
/// and password hashes have their own threads. Measured on two processors: one worker instead of
/// two takes a quarter less processor time for a POP3 poll, and a tenth less for a message, since
/// sessions do not move between threads.
pub fn runtime() -> Outcome<Runtime> {
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    build_runtime(Builder::new_multi_thread().worker_threads(processors.div_ceil(2)))
}

/// The runtime for the admin API and imported mail. Its one thread has a lower priority than
/// sessions, so that neither a long list nor an import delays users.
pub(crate) fn admin_runtime() -> Outcome<Runtime> {
    let mut builder = Builder::new_multi_thread();
    builder.worker_threads(1).thread_name("admin");
    build_runtime(builder.on_thread_start(|| lower_priority(ADMIN_NICENESS)))
}

/// Added to the nice value of the thread that answers administrators: it gets a third of the time
/// of a session that needs the same processor.
const ADMIN_NICENESS: i32 = 5;

/// Lowers the priority of this thread, and of those that it starts.
pub fn lower_priority(by: i32) {
    // If the system refuses, the thread keeps its priority, which does no harm.
    let _ = rustix::process::nice(by);
}

fn build_runtime(builder: &mut Builder) -> Outcome<Runtime> {
    builder.enable_all().build().map_err(|error| {
        Failure::software(anyhow::Error::new(error).context("failed to start the runtime"))
    })
}
