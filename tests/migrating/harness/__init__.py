"""The servers, the shop and the page that the tests of the guide use. Nodes, ports and processes are those of `compat`."""
