# Needs the wheel from `make dist`. `make image` runs both steps.
FROM docker.io/library/python:3.15-slim-trixie

# ssh is for --exec.
RUN apt-get update \
    && apt-get install --yes --no-install-recommends openssh-client \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --create-home --uid 10001 zktui \
    && install --directory --owner zktui --group zktui /state

COPY requirements.lock /opt/zktui/
RUN pip install --no-cache-dir --no-deps --require-hashes -r /opt/zktui/requirements.lock
COPY dist/*.whl /opt/zktui/
RUN pip install --no-cache-dir --no-deps /opt/zktui/*.whl

ENV XDG_STATE_HOME=/state
# A number, so that Kubernetes can enforce runAsNonRoot.
USER 10001:10001
WORKDIR /home/zktui
ENTRYPOINT ["zktui"]
