"""What can be checked of the Debian packages without building them."""

import pathlib
import re
import subprocess

from chaos.clusters.python_api import SOURCE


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
