"""Describe how a child process has ended."""

import signal


def describe_exit(status: int) -> str:
    """Return a phrase such as "was killed by SIGSEGV". *status* is as in `Popen.returncode`."""
    if status >= 0:
        return f"exited with status {status}"
    if -status == signal.SIGKILL:
        return "was killed by SIGKILL, which the kernel also sends when it is out of memory"
    try:
        return f"was killed by {signal.Signals(-status).name}"
    except ValueError:  # real-time signals have no names
        return f"was killed by signal {-status}"
