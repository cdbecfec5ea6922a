"""A test with real leases, from a development server of its own. It needs leasehold on the PATH."""

import re
import subprocess
import unittest

import hvac


class LeaseTest(unittest.TestCase):
    def setUp(self):
        self.server = subprocess.Popen(
            ["leasehold", "server", "-dev", "-dev-listen-address=127.0.0.1:0"], stdout=subprocess.PIPE, text=True
        )
        self.addCleanup(self.server.wait)
        self.addCleanup(self.server.terminate)
        self.addCleanup(self.server.stdout.close)
        shown = {}
        while len(shown) < 2:
            shown.update(re.findall(r"export (VAULT_\w+)=(\S+)", self.server.stdout.readline()))
        self.vault = hvac.Client(url=shown["VAULT_ADDR"], token=shown["VAULT_TOKEN"])

    def test_a_lease_is_renewed(self):
        lease = self.vault.write("demo/jobs/import", ttl="10m")["lease_id"]
        self.assertEqual(self.vault.sys.renew_lease(lease, increment=3600)["lease_duration"], 3600)


if __name__ == "__main__":
    unittest.main()
