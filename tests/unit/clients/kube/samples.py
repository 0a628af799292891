"""Sample objects to send to the fake API server."""

from zktui.core.interfaces import EventSpec

NODE_EVENT = EventSpec("v1", "Node", "", "node-1", "uid-1", "ZktuiCordoned", "cordoned for maintenance by ann")
