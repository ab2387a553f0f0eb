//! The differences between a test cluster and a production cluster, with their reasons. All other
//! settings are those of the original `cassandra.yaml` and of the manual.

use anyhow::Result;

use super::configuration::{JoinMode, NodeStart};
use super::layout::{CQL_PORT, Layout, REPLICAS, STORAGE_PORT};

/// One difference to a production cluster.
pub(super) struct Exception {
    pub(super) reason: &'static str,
    /// Lines for `cassandra.yaml`.
    pub(super) yaml: String,
    /// Options for `java`.
    pub(super) java: Vec<String>,
}

/// All differences for this start of a node.
pub(super) fn exceptions(start: &NodeStart<'_>) -> Result<Vec<Exception>> {
    let mut all = vec![
        Exception {
            reason: "all nodes are on one machine, each on addresses of its own",
            yaml: addresses(start),
            java: java(&[
                "-Djava.net.preferIPv4Stack=true",
                // JMX listens on 127.0.0.1 only.
                &format!(
                    "-Dcassandra.jmx.local.port={}",
                    start.place.net.jmx_port(start.node)
                ),
            ]),
        },
        Exception {
            reason: "each node has folders of its own",
            yaml: folders(start),
            java: folder_options(start),
        },
        joining(start)?,
        Exception {
            reason: "six nodes share the memory, the disk and the processors of one machine",
            yaml: lines(&[
                // If a small heap is full, garbage collection takes seconds, without any answers.
                "memtable_allocation_type: offheap_objects",
                "memtable_heap_space: 96MiB",
                "memtable_offheap_space: 96MiB",
                "file_cache_size: 32MiB",
                "networking_cache_size: 32MiB",
                "commitlog_total_space: 256MiB",
            ]),
            java: java(&[
                &format!("-Xms{}m", start.settings.heap_mib),
                &format!("-Xmx{}m", start.settings.heap_mib),
                "-Xss256k",
                "-XX:+UseSerialGC",
                "-XX:MaxDirectMemorySize=256m",
                "-XX:MaxMetaspaceSize=192m",
                "-XX:ReservedCodeCacheSize=96m",
                "-Dcassandra.available_processors=2",
            ]),
        },
        Exception {
            reason: "a start measures how much memory a row takes: five seconds of a processor",
            yaml: String::new(),
            java: java(&["-Dcassandra.memtable.row_overhead_size=180"]),
        },
        Exception {
            reason: "Cassandra 6.0 starts with a compare-and-set, which is slow on a busy machine",
            yaml: lines(&["cas_contention_timeout: 10s"]),
            java: Vec::new(),
        },
        Exception {
            reason: "tests empty tables all the time, and the snapshots are of no use",
            yaml: lines(&["auto_snapshot: false"]),
            java: Vec::new(),
        },
        Exception {
            reason: "a read that takes much memory is a bug in cassmail, and has to fail",
            yaml: lines(&[
                "read_thresholds_enabled: true",
                "local_read_size_fail_threshold: 8MiB",
            ]),
            java: Vec::new(),
        },
        Exception {
            reason: "tests log in thousands of times, and a hash of usual strength takes 0.1 s",
            yaml: String::new(),
            java: java(&["-Dcassandra.auth_bcrypt_gensalt_log2_rounds=4"]),
        },
    ];
    if start.settings.layout.replicas() < REPLICAS {
        all.push(Exception {
            reason: "so few nodes cannot have three replicas",
            yaml: lines(&[
                "default_keyspace_rf: 1",
                "minimum_replication_factor_fail_threshold: -1",
            ]),
            java: Vec::new(),
        });
    }
    if start.settings.layout == Layout::SINGLE {
        all.push(Exception {
            reason: "tests that turn the clock by days run on one node, in its future",
            yaml: lines(&["maximum_timestamp_fail_threshold: # since 5.0"]),
            java: Vec::new(),
        });
    }
    Ok(all)
}

fn lines(lines: &[&str]) -> String {
    lines.join("\n") + "\n"
}

fn java(options: &[&str]) -> Vec<String> {
    options.iter().map(|&option| option.to_owned()).collect()
}

/// With the link, other nodes connect to the broadcast address, and the link connects to the
/// address on which the node listens. Clients use the former, where CQL is served without the link.
///
/// Every node is a seed, so that none waits for another. A replacement or an added node has to
/// fetch its data, which seeds do not do.
fn addresses(start: &NodeStart<'_>) -> String {
    let layout = start.settings.layout;
    let net = start.place.net;
    let outer = net.outer(start.node);
    let listen = if layout.is_linked() {
        net.inner(start.node)
    } else {
        outer
    };
    let is_seed = |seed: &usize| start.join_mode == JoinMode::Member || *seed != start.node;
    let seeds = layout.nodes().into_iter().filter(is_seed);
    let seeds = joined(seeds.map(|seed| net.outer(seed)));
    format!(
        "listen_address: {listen}
broadcast_address: {outer}
rpc_address: {outer}
storage_port: {STORAGE_PORT}
native_transport_port: {CQL_PORT}
seed_provider:
  - class_name: org.apache.cassandra.locator.SimpleSeedProvider
    parameters:
      - seeds: \"{seeds}\"
"
    )
}

/// How a node finds its place in the ring. A node that is added later takes no shortcut: Cassandra
/// waits so that all others know of it before it fetches its data.
fn joining(start: &NodeStart<'_>) -> Result<Exception> {
    let bootstraps = matches!(start.join_mode, JoinMode::Replacement | JoinMode::Bootstrap);
    let bootstrap = format!("-Dcassandra.auto_bootstrap={bootstraps}");
    Ok(match start.join_mode {
        JoinMode::Bootstrap | JoinMode::Empty => Exception {
            reason: "the node joins a running cluster, and chooses its tokens",
            yaml: tokens(start)?,
            java: vec![bootstrap],
        },
        JoinMode::Member | JoinMode::Replacement => Exception {
            reason: "the nodes start at the same moment, with tokens that are given to them",
            yaml: tokens(start)?,
            java: java(&[
                "-Dcassandra.ring_delay_ms=100",
                // The usual value; by default it follows the ring delay. A node without tokens is
                // forgotten after half of it, and two that forget each other never meet again.
                "-Dcassandra.gossip_quarantine_delay_ms=60000",
                "-Dcassandra.skip_wait_for_gossip_to_settle=0",
                "-Dcassandra.superuser_setup_delay_ms=0",
                "-Dcassandra.consistent.rangemovement=false",
                &bootstrap,
            ]),
        },
    })
}

/// A replacement takes over the tokens of its predecessor, and an added node chooses its own.
fn tokens(start: &NodeStart<'_>) -> Result<String> {
    let layout = start.settings.layout;
    if start.join_mode != JoinMode::Member || !layout.is_initial(start.node) {
        return Ok("initial_token:\n".to_owned());
    }
    let tokens = layout.tokens_of(start.node)?;
    Ok(format!("initial_token: \"{}\"\n", joined(tokens.iter())))
}

fn folders(start: &NodeStart<'_>) -> String {
    let folder = start.place.node(start.node);
    let at = folder.path().display();
    format!(
        "data_file_directories:
  - \"{at}/data\"
commitlog_directory: \"{at}/commitlog\"
hints_directory: \"{at}/hints\"
saved_caches_directory: \"{at}/saved_caches\"
cdc_raw_directory: \"{at}/cdc_raw\"
"
    )
}

fn folder_options(start: &NodeStart<'_>) -> Vec<String> {
    let folder = start.place.node(start.node);
    let at = folder.path().display();
    vec![
        format!("-Djava.io.tmpdir={at}/tmp"),
        format!("-Dcassandra.storagedir={at}"),
        format!("-Dcassandra.logdir={at}"),
    ]
}

fn joined(items: impl Iterator<Item = impl ToString>) -> String {
    let items: Vec<String> = items.map(|item| item.to_string()).collect();
    items.join(",")
}
