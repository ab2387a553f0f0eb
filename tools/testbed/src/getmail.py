# Runs getmail, and lets none of its deliveries end before it waits for them.
#
# getmail 6.18 forks for each delivery, and only then installs its handler for SIGCHLD. On a busy
# machine the child may end first; getmail then waits for three minutes, and fails.
import os
import runpy
import shutil
import time


def wait_until_parent_sleeps():
    for _ in range(60_000):
        with open(f"/proc/{os.getppid()}/status") as status:
            if "State:\tS" in status.read():
                return
        time.sleep(0.001)


os.register_at_fork(after_in_child=wait_until_parent_sleeps)
runpy.run_path(shutil.which("getmail"), run_name="__main__")
