"""Adds an account and changes its quota, with the client that was generated."""

import sys

from cassmail_client import AuthenticatedClient
from cassmail_client.api.accounts import (
    get_accounts,
    get_accounts_address_quota,
    post_accounts,
    put_accounts_address_quota,
)
from cassmail_client.api.self_ import get_self
from cassmail_client.models import DnsRecord, NewAccount, Problem, QuotaChange, TraceEvent

address, token = sys.argv[1:]
client = AuthenticatedClient(base_url=address, token=token)

me = get_self.sync(client=client)
assert "accounts:write" in me.scopes and me.domains is None, me

new = NewAccount(address="ann@here.example", password="three blue trams")
made = post_accounts.sync_detailed(client=client, body=new)
assert made.status_code == 201, made
again = post_accounts.sync(client=client, body=new)
assert isinstance(again, Problem) and again.type_ == "urn:cassmail:problem:already-exists", again

change = QuotaChange(octets=5000)
ann = "ann@here.example"
changed = put_accounts_address_quota.sync_detailed(ann, client=client, body=change)
assert changed.status_code == 204, changed
quota = get_accounts_address_quota.sync(ann, client=client)
assert quota.limits.octets == 5000 and quota.fullness == "ample", quota

(account,) = get_accounts.sync(client=client, domain="here.example")
assert account.state == "enabled" and account.limits.octets == 5000, account

# A later version has words that this description does not know.
later = {**me.to_dict(), "scopes": ["trash:read"]}
assert type(me).from_dict(later).scopes == ["trash:read"]
event = {"id": "0", "at": 0, "node": "mx", "event": "restored", "rule": "new-rule"}
assert TraceEvent.from_dict(event).rule == "new-rule"
record = {"type": "TXT", "name": "here.example", "state": "stale", "found": []}
assert DnsRecord.from_dict(record).state == "stale"
