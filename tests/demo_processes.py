"""Finds the processes of a demo cluster's pods."""

from zktui.demo.kubelet.kubelet import Kubelet


def get_main_pid(kubelet: Kubelet, pod: str) -> int:
    """Return the PID of the main container of a pod in `default`. Raises `ApiError` if it is not running."""
    return kubelet.get_main_container("default", pod).main_process.pid
