//! Tables of accounts and aliases: whatever a file contains, no line with data is lost, and none is
//! read twice.

use cassmail_tables::{AccountTable, AliasTable, Table, Text};

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "tables",
    about: "tables of accounts and aliases, and passwd files",
    run,
    seeds,
    words: &[
        b"\"",
        b"\r",
        b"\xff\xfe",
        b"sep=|\n",
        b"| ",
        b"address,password\n",
        b"source;goto;active\n",
        b"$argon2id$v=19$m=8,t=1,p=1$",
        b"userdb_quota_rule=*:storage=",
        b"18446744073709551615",
        b"\xc3\xbc",
    ],
};

fn seeds() -> Vec<Vec<u8>> {
    let seeds = [
        "Staff\r\nName;E-Mail;Password;Quota\r\nAnn;ann@x.example;\"a;\"\"b\";1G\r\n",
        "name,algorithm,passwd,status\nann,SHA-1/legacy,gZVwYsxqZxxer7vIWsqOVSmZ,locked\n",
        "user,domain,mapping\n*,y.example,domainAlias:x.example\nben,x.example,forward:ben;ann\n",
        "ann@x.example,red,green\nben@x.example,blue\n",
        "ann:$6$a$b:19000:0:90:7:10:1:\nben:!:1:1::/::nologin userdb_quota_rule=*:bytes=1M\n",
        "+---+\n| address | goto |\n+---+\n| a@x.example | b@x.example |\n(1 row)\n",
        "x.example anything\n*: ann # all\nben: \\ben,\n  carl\n@y.example @x.example\n",
    ];
    seeds.map(|seed| seed.as_bytes().to_vec()).into()
}

fn run(data: &[u8]) {
    let Ok(text) = Text::decode(data) else { return };
    assert!(!text.as_str().contains('\r'));
    let rows: Vec<_> = Table::of(&text).rows().collect();
    let lines: Vec<_> = text.as_str().lines().collect();
    for row in &rows {
        assert_eq!(row.text.split('\n').next(), Some(lines[row.line - 1]));
    }
    if let Ok(accounts) = AccountTable::of(&text) {
        let numbers: Vec<_> = accounts.lines().map(|line| line.number).collect();
        assert!(numbers.is_sorted_by(|one, next| one < next));
        let data = rows.iter().filter(|row| !row.is_comment());
        let missing = data.filter(|row| numbers.binary_search(&row.line).is_err());
        assert!(missing.count() <= 1, "only the headings are not a line");
    }
    let aliases = AliasTable::read(&text, Some("x.example")).lines;
    assert!(aliases.is_sorted_by(|one, next| one.number < next.number));
    for alias in aliases.into_iter().filter_map(|line| line.entry.ok()) {
        assert!(alias.address.contains('@') && !alias.targets.is_empty());
    }
}
