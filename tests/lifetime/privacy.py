# SPDX-License-Identifier: Apache-2.0
"""Events in which people are held and erased."""

from harness.cluster import EXIT_PENDING
from lifetime.scale import TIMEOUT_S


def discharge(life):
    """Returns a subject that the application no longer uses."""
    with life.application.paused:
        life.application.admit()
        return life.model.people.pop(life.random.randrange(len(life.model.people)))


def erase_subject(life, subject):
    operator = life.operator
    requested = operator.run(f"erase {subject} --reason request --yes", check=False)
    assert requested.returncode in (0, EXIT_PENDING), requested.stderr
    with life.application.paused:
        life.model.forget(subject)
    operator.run(
        f"pending confirm {subject} --reason checked --yes --wait {TIMEOUT_S}", client=operator.administrators[1]
    )
    if operator.is_upgraded:  # 0.9.0 builds a certificate from audit entries, so it changes when those move
        life.model.erased[subject] = operator.json(f"erase certificate {subject}")


def erase(life):
    erase_subject(life, discharge(life))


def hold(life):
    subject = discharge(life)
    life.operator.run(f"hold place {subject} --case lawsuit --reason order")
    life.model.held.append(subject)


def release(life):
    """Ends the oldest hold, and erases the person."""
    subject = life.model.held.pop(0)
    life.operator.run_confirmed(f"hold release {subject} --case lawsuit --reason closed")
    erase_subject(life, subject)
