"""The modules of the operator's command, deploy/quorate."""
