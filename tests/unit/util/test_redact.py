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
        "curl -sku root:% https://bmc/node-1",
        "curl --user=root:% https://bmc/node-1",
        "curl -H 'X-Auth-Token: %' https://bmc/node-1",
        'curl --header "Authorization: %" -H "Accept: */*" https://bmc/node-1',
        "curl -H X-Api-Key:% https://bmc/node-1",
        "http -a root:% POST bmc/node-1",
        "ssh node-1 'echo % | sudo -S reboot'",
        "echo -n % | ssh node-1 sudo -kS reboot",
        "ssh node-1 sudo -S reboot <<< %",
        "SSHPASS=% sshpass -e ssh -p 2222 node-1 reboot",
        "sshpass -v -p % ssh -p 2222 node-1 reboot",
        "ansible node-1 -m reboot -e ansible_become_pass=%",
        "ansible node-1 -m reboot -e 'ansible_ssh_pass=% ansible_user=root'",
        "govc vm.power -u admin:%@vc -r node-1",
        "GOVC_URL=admin:%@vc govc vm.power -r node-1",
        "racadm -r bmc-1 -u root -p % serveraction powercycle",
        "fence_ipmilan -a bmc-1 -l root -p % -o reboot",
        "az login --service-principal -u app -p % && az vm restart -n node-1",
        "bmc -password % node-1",
        "BMC_PW=% bmc --pass % node-1",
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
        "curl -H 'Authorization: Token two words' https://bmc",
        "curl -H 'Authorization: Basic words' https://bmc",
        "curl -sku 'root:two words' https://bmc",
        "printf '%s\\n' 'two words' | sudo -S reboot",
        "ssh node-1 \"echo 'two words' | sudo -S reboot\"",
        "govc vm.power -u 'admin@vsphere.local:two@words@vc' -r node-1",
        "govc vm.power -u https://admin@vsphere.local:words@vc/sdk -r node-1",
        """ansible node-1 -e '{"ansible_become_pass": "two words"}' -m reboot""",
        """curl -d '{"UserName": "root", "Password": "two words"}' https://bmc""",
    ],
)
def test_no_part_of_a_quoted_secret_remains(command):
    assert "words" not in redact_command(command)


@pytest.mark.parametrize(
    "command",
    [
        "ssh -p 2222 node-1 sudo -u root reboot",
        "TOKEN=$(cat token) bmc --token $TOKEN",
        'sshpass -p "$PASSWORD" ssh node-1',
        "ansible-playbook --ask-vault-password --limit node-1 reboot.yml",
        "bmc --password-file secret.txt",
        "sshpass -f password.txt ssh -p 2222 node-1 reboot",
        "ansible node-1 --ask-become-pass node-2 -e bypass=yes",
        "echo b | sudo tee /proc/sysrq-trigger",
        'echo "$PASSWORD" | sudo -S reboot',
        'curl -H "X-Auth-Token: $TOKEN" -H "Authorization: Bearer $TOKEN" -H "Accept: */*" https://bmc/node-1',
        "govc vm.power -u https://vc/sdk -r node-1",
    ],
)
def test_command_without_a_secret_is_unchanged(command):
    assert redact_command(command) == command
