//! A domain that requires TLS: its policy is on a web server, which always has port 443.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::sync::Arc;
use std::thread;

use cassmail_skip::skip;
use cassmail_testbed::{
    Configuration, Record, Server, free_address, serve_names, write_certificate,
};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};

/// The port of all web servers with policies.
const HTTPS_PORT: u16 = 443;

const POLICY: &str = "version: STSv1\nmode: enforce\nmx: mx.far.example\nmax_age: 86400\n";

/// RFC 8461 3.3.
#[test]
fn the_policy_of_a_domain_is_fetched_from_its_web_server() {
    let Some(address) = free_address(HTTPS_PORT) else {
        return skip("a web server at port 443, which needs root");
    };
    let listener = TcpListener::bind((address, HTTPS_PORT)).expect("the port is free");
    let folder = tempfile::tempdir().expect("a temporary folder");
    let [chain, key] = ["chain.pem", "key.pem"].map(|file| folder.path().join(file));
    write_certificate(&["mta-sts.far.example"], &chain, &key);
    serve_policy(listener, &chain, &key);
    let port = serve_names(vec![
        ("far.example", Record::MailHost(10, "mx.far.example")),
        ("mx.far.example", Record::Address(address)),
        ("_mta-sts.far.example", Record::Text("v=STSv1; id=1;")),
        ("mta-sts.far.example", Record::Address(address)),
    ]);
    let configuration = Configuration {
        outbound: true,
        ..Configuration::default()
    };
    let chain = chain.display();
    let more = format!(
        "ca_certificates = \"{chain}\"\n[dns]\nname_servers = [\"{}:{port}\"]\n",
        Ipv4Addr::LOCALHOST
    );
    let server = Server::configured_with(&configuration, &more);
    let route = server.answer(&["outbound", "check", "ann@far.example"], "");
    let expected = format!("mx.far.example\t{address}:25\tTLS always (MTA-STS)\n");
    assert_eq!(route, expected, "{}", server.log());
}

/// Answers each request with the policy, until the tests end.
fn serve_policy(listener: TcpListener, chain: &Path, key: &Path) {
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let certificate = CertificateDer::from_pem_file(chain).expect("a certificate");
    let key = PrivateKeyDer::from_pem_file(key).expect("a key");
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("TLS 1.3")
        .with_no_client_auth()
        .with_single_cert(vec![certificate], key);
    let config = Arc::new(config.expect("the key belongs to the certificate"));
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let connection = ServerConnection::new(Arc::clone(&config)).expect("a connection");
            let mut stream = StreamOwned::new(connection, stream);
            let mut request = [0; 1024];
            // One record has the whole request. A client that gives up is seen by its result.
            if stream.read(&mut request).is_ok() {
                let answer = format!(
                    "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\n\
                     Content-Length: {}\r\n\r\n{POLICY}",
                    POLICY.len()
                );
                drop(stream.write_all(answer.as_bytes()));
            }
        }
    });
}
