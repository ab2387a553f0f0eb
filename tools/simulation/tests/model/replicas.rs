//! The facts about replicas, on the model: each holds with every seed.

use std::sync::Arc;

use cassmail_simulation::cassandra::{Layout, NodeState};

use crate::facts::{self, Fact, Phase, Sides, for_all_facts};
use crate::support::TestCluster;

const SEED_COUNT: u64 = 10;

const TWO_BY_THREE: Layout = Layout {
    data_centers: 2,
    nodes: 3,
    replicas: 3,
};

macro_rules! tests {
    ($($fact:ident),+) => {
        $(#[tokio::test]
        async fn $fact() {
            check(|stage| Box::pin(facts::$fact(stage))).await;
        })+
    };
}
for_all_facts!(tests);

async fn check(fact: Fact) {
    for seed in 0..SEED_COUNT {
        let TestCluster { model, clock } = TestCluster::new(seed, TWO_BY_THREE);
        let clock = Arc::new(clock);
        let sides = Sides {
            connections: [0, 1].map(|center| model.connect(center, clock.clone()).connection()),
            clock,
        };
        let disturb = async |phase| match phase {
            Phase::JustCut => model.cut(1),
            Phase::Cut => {}
            Phase::CutWithoutHints => model.set_hints(false),
            Phase::Healed => model.heal(1),
            Phase::NodeDead => model.set_node(1, NodeState::Down),
        };
        assert_eq!(
            facts::check(&[fact], &sides, disturb).await,
            [true],
            "seed {seed}"
        );
    }
}
