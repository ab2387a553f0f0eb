//! Mail to other servers from users of the machine who have no account.

use cassmail_service::administration::mail::MailQueue;
use cassmail_store::directory::DomainAccess;

use super::remote_servers::Behaviour;
use super::world::World;
use super::{ANN, BOB, HOUR};
use crate::node::address;
use crate::pickup::Spool;

#[tokio::test]
async fn the_postmaster_gets_the_reports_of_a_local_user_who_is_held_like_an_account() {
    let mut world = World::new().await;
    let postmaster = world
        .node
        .administration
        .add_domain("also.example".parse().unwrap(), Some(address(BOB)));
    postmaster.await.unwrap();
    let mut spool = Spool::of(&world.node);
    for number in 0..15 {
        let ghost = format!("g{number}@far.example");
        let no = Behaviour::Replies("550 5.1.1 User unknown");
        world.servers.set(&format!("RCPT TO:<{ghost}>"), Some(no));
        spool.send(&world.node, &ghost, "\ntext\n").await;
        world.settle();
    }
    assert_eq!(world.mailbox(BOB).await.len(), 15);
    let user = address(&format!("{}@mx.here.example", spool.user));
    let queue = MailQueue::new(world.outbound.clone());
    let held = queue.held_senders(&DomainAccess::All).await.unwrap();
    assert_eq!(held[0].address, user);
    spool.send(&world.node, ANN, "\ntext\n").await;
    assert_eq!(spool.waiting(&world.node), 1);

    queue.release_sender(&user).await.unwrap();
    spool.pass(&world.node, HOUR).await;
    world.settle();
    assert_eq!(
        (world.servers.copies(ANN), spool.waiting(&world.node)),
        (1, 0)
    );
}
