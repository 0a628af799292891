"""Secrets in a shell command are hidden, and the rest of the command stays readable."""

import pytest

from zktui.util.redact import REDACTED, redact_command


@pytest.mark.parametrize(
    "command",
    [
        "sshpass -p % ssh node-1 reboot",
        "sshpass -p% ssh node-1",
        "ipmitool -H node-1 -U admin -P % chassis power cycle",
        "curl -X POST -u admin:% https://bmc/node-1",
        "curl --user % https://bmc/node-1",
        "curl https://%@bmc/node-1",
        "IPMI_PASSWORD=% bmc node-1;reboot",
        "AWS_SECRET_ACCESS_KEY=% aws ec2 reboot-instances",
        "bmc --api-token % node-1",
        "bmc --password=%&&reboot",
    ],
)
def test_secret_is_hidden(command):
    assert redact_command(command.replace("%", "hunter2")) == command.replace("%", REDACTED)


@pytest.mark.parametrize("secret", ["'two words'", '"two words"'])
def test_quoted_secret_is_hidden_whole(secret):
    assert redact_command(f"bmc --password {secret} node-1") == f"bmc --password {REDACTED} node-1"


@pytest.mark.parametrize(
    "command",
    [
        "ssh -p 2222 node-1 sudo -u root reboot",
        "TOKEN=$(cat token) bmc --token $TOKEN",
        'sshpass -p "$PASSWORD" ssh node-1',
        "ansible-playbook --ask-vault-password --limit node-1 reboot.yml",
        "bmc --password-file secret.txt",
    ],
)
def test_command_without_a_secret_is_unchanged(command):
    assert redact_command(command) == command
