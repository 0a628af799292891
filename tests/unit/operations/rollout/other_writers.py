"""Others who change the simulated StatefulSet: an operator that owns it, or a user during a rollout."""

from tests.unit.operations.rollout.simulator import OLD_REVISION, RolloutSimulator


def owned_by(api_version, kind="ZookeeperCluster", controller=True):
    return {"ownerReferences": [{"apiVersion": api_version, "kind": kind, "name": "z", "controller": controller}]}


PRAVEGA = owned_by("zookeeper.pravega.io/v1beta1")


def make_managed_simulator(metadata=PRAVEGA, **fields):
    return RolloutSimulator(metadata=metadata, template={"spec": {"containers": [{"name": "zookeeper"}]}}, **fields)


def remove_partition(sim):
    sim.partition = None


def revert_template(sim):
    sim.template, sim.update_revision = {}, OLD_REVISION


def add_annotation(sim):
    sim.template, sim.update_revision = {"metadata": {"annotations": {"a": "b", "c": "d"}}}, "zk-other"


def interfere(sim, change, when):
    """Make the change once. The returned list then holds its time and the number of earlier patches."""
    moment = []

    def hook(_):
        if not moment and when():
            change(sim)
            sim.generation += 1
            moment.extend((sim.time, len(sim.patches)))

    sim.hooks.append(hook)
    return moment
