"""When there is a note on what is not measured, and what each front end makes of it."""

from tests.tables import for_each, row
from tests.unit.core.load.replies import ENSEMBLE, feed, looking, make_member, make_view, refused, srvr
from zktui.core.health.unmeasured import CounterGap, find_counter_gap
from zktui.core.load.meter import MemberMeter
from zktui.core.zookeeper.metrics import CounterAccess
from zktui.safety.gates.unchecked import find_unmeasured_note
from zktui.safety.model.finding import FindingLevel
from zktui.util.structs import replace

UNKNOWN, READABLE, OLD_VERSION, NO_PROVIDER, NO_MNTR, NO_ADMIN_SERVER = CounterAccess


def report(access, version="3.9.4"):
    return srvr(0, counter_access=access, version=version)


@for_each(
    {
        "all can be read": row([report(READABLE)] * 3, gap=None),
        "the first reads are under way": row([report(UNKNOWN)] * 3, gap=None),
        "none has mntr": row([report(NO_MNTR)] * 3, gap=CounterGap(NO_MNTR)),
        "the first has no mntr, and the others are not known yet": row(
            [report(NO_MNTR), report(UNKNOWN), report(UNKNOWN)], gap=CounterGap(NO_MNTR)
        ),
        "one has not been restarted with mntr yet": row(
            [report(NO_MNTR), report(UNKNOWN), report(READABLE)], gap=CounterGap(NO_MNTR, ("zk-0",))
        ),
        "only TLS clients": row([report(NO_ADMIN_SERVER)], gap=CounterGap(NO_ADMIN_SERVER)),
        "no metrics provider": row([report(NO_PROVIDER)], gap=CounterGap(NO_PROVIDER)),
        "3.4 with mntr": row([report(READABLE, "3.4.14")], gap=CounterGap(OLD_VERSION)),
        "3.5 without mntr, which would not help": row([report(NO_MNTR, "3.5.10")], gap=CounterGap(OLD_VERSION)),
        "3.6": row([report(READABLE, "3.6.4")], gap=None),
        "during an upgrade": row(
            [report(READABLE, "3.5.10"), report(READABLE)], gap=CounterGap(OLD_VERSION, ("zk-0",))
        ),
        "a member that does not serve": row([replace(looking(0), counter_access=NO_MNTR)], gap=None),
        "a member that was replaced": row([make_member(0, report(NO_MNTR), replaced=True)], gap=None),
    }
)
def test_gap(case, gap):
    assert find_counter_gap(make_view(*case).members) == gap


@for_each(
    {
        "a setting": row(CounterGap(NO_MNTR), words="(needs mntr in 4lw.commands.whitelist)"),
        "an upgrade": row(CounterGap(OLD_VERSION), words="(needs ZooKeeper 3.6 or later)"),
        "some members": row(CounterGap(NO_MNTR, ("zk-0", "zk-2")), words="for default/zk on zk-0 and zk-2: "),
    }
)
def test_review_has_a_note_that_is_no_warning(case, words):
    note = find_unmeasured_note(ENSEMBLE, case)
    assert note.level is FindingLevel.INFO
    assert words in note.text


@for_each(
    {
        "the AdminServer's port was found": row(UNKNOWN, is_read=True),
        "nothing has changed": row(NO_MNTR, is_read=False),
    }
)
def test_reads_after_a_refusal(case, is_read):
    meter = feed(MemberMeter(), [refused(0), srvr(1, counter_access=NO_MNTR), srvr(2, counter_access=case)])
    assert meter.can_report_metrics is is_read
