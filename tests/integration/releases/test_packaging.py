"""What can be checked of the Debian packages without building them."""

import pathlib
import re
import string
import subprocess

import yaml

from chaos.clusters.python_api import SOURCE

PORTS = ("client", "peer", "http", "redis", "redis-cluster")


def test_the_package_of_the_library_is_named_after_its_soname(program: pathlib.Path) -> None:
    build = program.parent.parent
    dynamic = subprocess.check_output(["objdump", "-p", build / "client/libflotilla_client.so"],
                                      text=True)
    [version] = re.findall(r"SONAME +libflotilla_client\.so\.(\S+)", dynamic)
    settings = (build / "CPackConfig.cmake").read_text()
    assert f'CPACK_DEBIAN_LIBRARY_PACKAGE_NAME "libflotilla-client{version}"' in settings
    # Either would remove the package of an earlier SONAME.
    assert not re.search(r"PACKAGE_(BREAKS|CONFLICTS)", settings)


def test_the_service_never_gives_up_on_a_missing_address() -> None:
    unit, service = (SOURCE / "packaging/debian/flotilla.service").read_text().split("[Service]")
    assert "\nStartLimitIntervalSec=0\n" in unit
    assert "\nRestart=on-failure\n" in service
    [final] = re.findall(r"^RestartPreventExitStatus=(.*)", service, re.M)
    assert "4" not in final.split()


def unit_lines(name: str) -> list[str]:
    text = (SOURCE / "packaging/debian" / name).read_text().replace("\\\n", "")
    return [line for line in text.splitlines() if line and not line.startswith("#")]


def test_an_instance_is_confined_and_restarted_like_the_single_service() -> None:
    own = ("Description=", "Environment", "ExecStart=", "Slice=", "StateDirectory=")
    single, instance = ([line for line in unit_lines(name) if not line.startswith(own)]
                        for name in ("flotilla.service", "flotilla@.service"))
    assert instance == single


def test_no_two_instances_share_a_port_or_a_data_directory(program: pathlib.Path) -> None:
    unit = dict(line.split("=", 1) for line in unit_lines("flotilla@.service") if "=" in line)
    variables = dict([unit["Environment"].split("=")], HOST="big2", NODES="4", NODE_ID="23")
    command = string.Template(unit["ExecStart"]).substitute(variables).replace(
        "/etc/flotilla", str(SOURCE / "packaging/debian"))
    taken = []
    for instance in ("1", "2", "10", "54"):
        _, *flags = command.replace("%i", instance).split()
        settings = yaml.safe_load(
            subprocess.check_output([program, *flags, "--insecure", "--print-config"]))
        assert [settings[name] for name in ("node-id", "host-id", "nodes-per-host")] == [
            23, "big2", 4]
        assert settings["data-dir"] == "/var/lib/" + unit["StateDirectory"].replace("%i", instance)
        taken += [settings["data-dir"], *(settings[f"listen-{port}"] for port in PORTS)]
    assert len(set(taken)) == len(taken)
